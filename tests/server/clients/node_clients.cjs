// Drives ioredis, node-redis, keyv and connect-redis. See ../test_clients.py.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { setTimeout: sleep } = require('node:timers/promises');
const { isDeepStrictEqual } = require('node:util');

const urls = process.argv.slice(3).map((port) => `redis://127.0.0.1:${port}`);
const ignore = () => {}; // Clients report each failed attempt to reconnect as an event.

async function eventually(read, expected) {
  const deadline = Date.now() + 60_000;
  for (let got; !isDeepStrictEqual((got = await read().catch((error) => error)), expected); await sleep(20)) {
    if (Date.now() > deadline) assert.deepEqual(got, expected);
  }
}

async function killSecondServer() {
  console.log('kill');
  await once(process.stdin, 'data');
}

const connect = (url, options) => require('redis').createClient({ url, ...options }).on('error', ignore).connect();

const drivers = {
  async ioredis() {
    const Redis = require('ioredis');
    const [here, there] = urls.map((url) => new Redis(`${url}/2`).on('error', ignore));
    await Promise.all([here.set('a', '1'), here.mset({ b: 2, c: 3 }), here.set('brief', 1, 'PX', 200)]);
    assert.equal(await here.wait(1, 0), 1);
    assert.equal(await there.get('a'), '1');
    assert.deepEqual(await there.mget('b', 'c', 'd'), ['2', '3', null]);
    await eventually(() => there.get('brief'), null);
    for (const batch of [there.pipeline(), there.multi()]) {
      assert.deepEqual(await batch.set('n', 1).incr('n').exec(), [[null, 'OK'], [null, 2]]);
    }
    await killSecondServer();
    await eventually(() => there.get('a'), '1');
  },

  async 'node-redis'() {
    const here = await connect(urls[0]);
    const there = await connect(urls[1], { RESP: 3, clientSideCache: { maxEntries: 100 } });
    await Promise.all([here.set('a', '1'), here.mSet({ b: '2', c: '3' }), here.pSetEx('brief', 200, '1')]);
    assert.equal(await here.wait(1, 0), 1);
    assert.deepEqual(await there.mGet(['b', 'c', 'd']), ['2', '3', null]);
    await eventually(() => there.get('brief'), null);
    assert.deepEqual(await there.multi().set('n', '1').incr('n').exec(), ['OK', 2]);
    assert.deepEqual(await there.multi().set('n', '1').incr('n').execAsPipeline(), ['OK', 2]);

    // Repeated reads are served by the client's own cache, until the other region writes. The invalidation for the
    // first write may arrive after the first read.
    await eventually(async () => {
      const hits = there.clientSideCache.stats().hitCount;
      return [await there.get('a'), there.clientSideCache.stats().hitCount - hits];
    }, ['1', 1]);
    await here.set('a', 'new');
    await eventually(() => there.get('a'), 'new');
    await killSecondServer();
    await here.set('a', 'newer');
    await eventually(() => there.get('a'), 'newer');
  },

  async keyv() {
    const { Keyv } = require('keyv');
    const { default: KeyvRedis } = require('@keyv/redis');
    const [here, there] = urls.map((url) => new Keyv({ store: new KeyvRedis(url) }).on('error', ignore));
    await here.set('brief', 1, 200);
    await here.set('a', { user: 1 });
    await here.setMany([{ key: 'b', value: 2 }, { key: 'c', value: 3, ttl: 100_000 }]); // A pipeline.
    await eventually(() => there.getMany(['a', 'b', 'c']), [{ user: 1 }, 2, 3]);
    await eventually(() => there.has('brief'), false);
    assert.equal(await there.delete('b'), true);
    await killSecondServer();
    await eventually(() => there.get('a'), { user: 1 });
    await there.clear();
    await eventually(() => here.get('a'), undefined);
  },

  async 'connect-redis'() {
    // The package is only an ES module, and import() does not search NODE_PATH.
    const { RedisStore } = await import(`${process.env.NODE_PATH}/connect-redis/dist/connect-redis.js`);
    const clients = await Promise.all(urls.map((url) => connect(url)));
    const [here, there] = clients.map((client) => new RedisStore({ client }));
    const session = (user, ms) => ({ user, cookie: { expires: new Date(Date.now() + ms).toISOString() } });
    const ada = session('ada', 100_000);
    await here.set('brief', session('eve', 900));
    await Promise.all([here.set('a', ada), here.set('b', session('bob', 100_000))]); // A pipeline.
    await eventually(() => there.get('a'), ada);
    await eventually(async () => (await there.all()).map((each) => each.user).sort(), ['ada', 'bob']);
    await there.touch('a', session('ada', 1_000_000));
    await eventually(async () => (await clients[0].ttl('sess:a')) > 900, true);
    await killSecondServer();
    await eventually(() => there.get('a'), ada);
    await there.destroy('a');
    await eventually(() => here.ids(), ['b']);
  },
};

drivers[process.argv[2]]().then(
  () => process.stdout.write('done\n', () => process.exit(0)),
  (error) => {
    console.error(error);
    process.exit(error.code === 'MODULE_NOT_FOUND' ? 77 : 1);
  },
);
