// Drives a cache handler of Next.js, which keeps the tags of all pages in one hash. See ../test_frameworks.py.
const { once } = require('node:events');

const [task, port, share] = process.argv.slice(2);
const PAGES = 2500;
const CATEGORIES = 6;

const path = (page) => `/shop/products/item-${page}`;
const ownShare = (count) => [...Array(count).keys()].filter((number) => number % 3 === Number(share));

async function say(text) {
  console.log(text);
  await once(process.stdin, 'data');
}

// Each task returns its number of successes.
const tasks = {
  async 'next.js write'(handler) {
    const lifespan = { expireAt: Math.floor(Date.now() / 1000) + 3600 };
    for (const page of ownShare(PAGES)) {
      const tags = [`category-${page % CATEGORIES}`, '_N_T_/layout', '_N_T_/shop/[id]/page', `_N_T_${path(page)}`];
      await handler.set(path(page), { value: { kind: 'PAGE', html: '<p>' }, lastModified: 1, tags, lifespan });
    }
    return ownShare(PAGES).length;
  },

  async 'next.js read'(handler) {
    const pages = await Promise.all(ownShare(PAGES).map((page) => handler.get(path(page), { implicitTags: [] })));
    return pages.filter(Boolean).length;
  },

  // A process invalidates the pages that another process wrote.
  async 'next.js invalidate'(handler) {
    for (const category of ownShare(CATEGORIES)) await handler.revalidateTag(`category-${(category + 1) % CATEGORIES}`);
    return ownShare(CATEGORIES).length;
  },
};

async function main() {
  // The handler needs version 4 of node-redis, whose name belongs to a later version here.
  const redis = require('redis-4');
  require.cache[require.resolve('redis')] = require.cache[require.resolve('redis-4')];
  const { default: createHandler } = require('@neshca/cache-handler/redis-strings');
  const client = await redis.createClient({ socket: { host: '127.0.0.1', port, connectTimeout: 0 } }).connect();
  await say('ready');
  await say(await tasks[task](createHandler({ client, timeoutMs: 0 })));
  process.exit(0);
}

main().catch((error) => {
  console.error(error);
  process.exit(error.code === 'MODULE_NOT_FOUND' ? 77 : 1);
});
