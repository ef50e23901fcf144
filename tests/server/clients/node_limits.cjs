// Drives rate-limiter-flexible. See ../test_frameworks.py.
const { once } = require('node:events');

async function say(text) {
  console.log(text);
  await once(process.stdin, 'data');
}

async function main() {
  const Redis = require('ioredis');
  const { RateLimiterRedis } = require('rate-limiter-flexible');
  const storeClient = new Redis(Number(process.argv[3]), '127.0.0.1');
  const limiter = new RateLimiterRedis({ storeClient, points: 100, duration: 3600 });
  await say('ready');
  const results = await Promise.allSettled(Array.from({ length: 60 }, () => limiter.consume('user')));
  const failure = results.find(({ reason }) => reason instanceof Error); // A refusal is no Error.
  if (failure) throw failure.reason;
  await say(results.filter(({ status }) => status === 'fulfilled').length);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(error.code === 'MODULE_NOT_FOUND' ? 77 : 1);
});
