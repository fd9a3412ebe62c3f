// The ioredis and BullMQ programs of TestEvents. shop_test.go describes their roles and their output.
const { appendFileSync, existsSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const Redis = require('ioredis');

const url = process.env.REDIS;
const report = (error) => console.error(String(error));
const connect = () => new Redis(url).on('error', report);

async function persist(action) {
  for (;; await sleep(200)) {
    try {
      return await action();
    } catch (error) {
      console.log(`error ${error}`);
    }
  }
}

const update = (redis, key, change) => persist(async () => {
  for (;;) {
    await redis.watch(key);
    const value = await change(await redis.get(key));
    const replies = await redis.multi().set(key, value).exec();
    if (replies?.[0][0]) throw replies[0][0];
    if (replies) return;
  }
});

async function takeOrders() {
  if (existsSync('commit')) return;
  const redis = connect();
  const queue = new (require('bullmq').Queue)('jobs', { connection: { url } }).on('error', report);
  for (let n = 0; !existsSync('commit'); await sleep(300)) {
    if (existsSync('pause')) {
      console.log('paused');
      continue;
    }
    n++;
    await persist(() => redis.set(`node:order:${n}`, 'pending'));
    await update(redis, `node:order:${n}`, () => 'paid');
    await persist(() => queue.add(String(n), {}));
    console.log(`ordered ${n}`);
  }
}

({
  async transaction() {
    await update(connect(), 'node:balance', async (balance) => {
      await takeOrders();
      return balance - 30;
    });
    console.log('committed');
  },
  subscriber() {
    connect().on('ready', () => console.log('subscribed')).on('message', (_, n) => console.log(`message ${n}`)).subscribe('news');
  },
  worker() {
    new (require('bullmq').Worker)('jobs', async (job) => appendFileSync('done', `${job.name}\n`), { connection: { url } }).on('error', report);
  },
})[process.argv[2]]();
