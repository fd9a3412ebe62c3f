// Adds jobs to a queue without hash tags while a worker completes them, and prints the jobs per second.
// Environment: REDIS (host:port), JOBS and CONCURRENCY.
const { Queue, Worker } = require('bullmq');

const [host, port] = process.env.REDIS.split(':');
const jobs = Number(process.env.JOBS);
const connection = { host, port: Number(port) };
const concurrency = Number(process.env.CONCURRENCY);

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main() {
  const name = `bench${process.pid}`;
  const queue = new Queue(name, { connection }).on('error', fail);
  const worker = new Worker(name, async () => {}, { connection, concurrency });
  worker.on('error', fail).on('failed', (_, error) => fail(error));
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);

  let added = 0;
  let completed = 0;
  const start = performance.now();
  const done = new Promise((resolve) => worker.on('completed', () => ++completed === jobs && resolve()));
  const produce = async () => {
    while (added < jobs) await queue.add('job', { n: added++ }, { removeOnComplete: true });
  };
  await Promise.all([done, ...Array.from({ length: concurrency }, produce)]);
  process.stdout.write(`${(1000 * jobs) / (performance.now() - start)}`, () => process.exit(0));
}

main().catch(fail);
