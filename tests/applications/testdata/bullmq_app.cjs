// Each round runs four flows concurrently. In a flow, three children square a number each, and
// their parent adds up the results.
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const { connections, eventually, onError, rounds } = require('./deployment.cjs');

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const processors = {
  squares: async (job) => job.data.n ** 2,
  sums: async (job) => sum(Object.values(await job.getChildrenValues())),
};

async function main() {
  const open = (Class, name, i) => new Class(name, { connection: connections[i] }).on('error', onError(i));
  const started = new Set();
  connections.forEach((connection, i) => {
    for (const [queue, processor] of Object.entries(processors)) {
      // If the reply that delivers a job is lost, the job stalls until its lock expires after 30 s.
      new Worker(queue, processor, { connection, name: `worker${i}`, stalledInterval: 2000 })
        .on('error', onError(i))
        .on('active', (job) => {
          if (i === 0) return; // another worker may have to repeat this job
          if (started.has(job.id)) onError(i)(`job ${job.id} ran twice`);
          started.add(job.id);
        });
    }
  });
  const squares = connections.map((_, i) => open(Queue, 'squares', i));
  const sums = open(Queue, 'sums', 1);
  const events = open(QueueEvents, 'sums', 2);
  await events.waitUntilReady();
  const producers = [1, 2].map((i) => new FlowProducer({ connection: connections[i] }).on('error', onError(i)));

  const findWorkers = async () => {
    for (const queue of squares) {
      const names = async () => (await queue.getWorkers()).map((w) => w.rawname.split(':').at(-1)).sort();
      await eventually(names, connections.map((_, i) => `worker${i}`));
    }
  };

  let flows = 0;
  const runFlow = async () => {
    const id = flows++;
    const numbers = [id, id + 1, id + 2];
    const { job } = await producers[id % 2].add({
      name: 'sum',
      queueName: 'sums',
      children: numbers.map((n, i) => ({ name: 'square', queueName: 'squares', data: { n }, opts: { priority: i } })),
    });
    assert.equal(await job.waitUntilFinished(events), sum(numbers.map((n) => n ** 2)));
  };

  await findWorkers();
  // Completed jobs are kept and cannot be evicted, so their rate is limited.
  await rounds(() => Promise.all([sleep(250), ...Array.from({ length: 4 }, runFlow)]));
  await findWorkers();

  for (const [queue, completed] of [[sums, flows], [squares[0], 3 * flows]]) {
    const counts = Object.entries(await queue.getJobCounts()).filter(([, count]) => count > 0);
    assert.deepEqual(Object.fromEntries(counts), { completed });
  }
  console.log(`${flows} flows`);
}

main().then(() => process.exit());
