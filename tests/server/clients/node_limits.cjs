// Drives rate-limiter-flexible, NestJS' throttler and Upstash's limiter. See ../test_frameworks.py.
const { once } = require('node:events');

async function say(text) {
  console.log(text);
  await once(process.stdin, 'data');
}

const HOUR_MS = 3_600_000;

// Each limiter returns a function that makes one attempt, and resolves to whether it was admitted.
const limiters = {
  'rate-limiter-flexible'(storeClient) {
    const { RateLimiterRedis } = require('rate-limiter-flexible');
    const limiter = new RateLimiterRedis({ storeClient, points: 100, duration: 3600 });
    const onRejected = (reason) => (reason instanceof Error ? Promise.reject(reason) : false); // A refusal is no Error.
    return () => limiter.consume('user').then(() => true, onRejected);
  },

  'nestjs throttler'(client) {
    const { ThrottlerStorageRedisService } = require('@nest-lab/throttler-storage-redis');
    const storage = new ThrottlerStorageRedisService(client);
    return async () => !(await storage.increment('user', HOUR_MS, 100, HOUR_MS, 'default')).isBlocked;
  },

  'upstash sliding window'(client) {
    const { Ratelimit } = require('@upstash/ratelimit');
    Date.now = () => 1000.5 * HOUR_MS; // No window may end during the test.
    const adapt = (command) => (script, keys, values) => client.call(command, script, keys.length, ...keys, ...values);
    const limiter = new Ratelimit({
      redis: { eval: adapt('EVAL'), evalsha: adapt('EVALSHA') }, // Upstash's own client speaks HTTP.
      limiter: Ratelimit.slidingWindow(100, '1 h'),
      timeout: 0, // By default, a slow attempt is admitted.
      ephemeralCache: false,
    });
    return async () => (await limiter.limit('user')).success;
  },
};

async function main() {
  const Redis = require('ioredis');
  const client = new Redis(Number(process.argv[3]), '127.0.0.1', { connectTimeout: 0 });
  const attempt = limiters[process.argv[2]](client);
  await client.ping();
  await say('ready');
  await say((await Promise.all(Array.from({ length: 60 }, attempt))).filter(Boolean).length);
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(error.code === 'MODULE_NOT_FOUND' ? 77 : 1);
});
