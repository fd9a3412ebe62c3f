// Each round adds several jobs concurrently. In the end, every acknowledged job must have completed.
// CUT is "true" if the connections will be cut. Otherwise no job may run twice, and no error may occur.
const assert = require('node:assert/strict');
const { Queue, Worker } = require('bullmq');
const { connections: [connection], eventually, onError, rounds } = require('./deployment.cjs');

const cut = process.env.CUT === 'true';
const concurrency = cut ? 50 : 8; // without a cut, the leaders stay spread, which makes each job slow

async function main() {
  const report = onError(cut ? 0 : 1);
  const runs = new Map();
  const work = async (job) => void runs.set(job.id, (runs.get(job.id) ?? 0) + 1);
  // If the reply that delivers a job is lost, the job stalls until its lock expires.
  const recovery = cut ? { lockDuration: 3000, stalledInterval: 500, maxStalledCount: 100 } : {};
  new Worker('jobs', work, { connection, concurrency, ...recovery }).on('error', report);
  const queue = new Queue('jobs', { connection }).on('error', report);

  const acknowledged = [];
  const add = async (jobId) => {
    await queue.add('job', {}, { jobId }); // the ID makes the client's own retries idempotent
    acknowledged.push(jobId);
  };
  await rounds(async (round) => {
    await Promise.all(Array.from({ length: concurrency }, (_, i) => add(`job-${round}-${i}`)));
    await eventually(() => acknowledged.length - runs.size <= 2 * concurrency, true); // limits the backlog
  });

  await eventually(() => acknowledged.filter((id) => !runs.has(id)), []);
  await eventually(() => queue.getCompletedCount(), acknowledged.length);
  if (!cut) assert.deepEqual([...runs].filter(([, count]) => count > 1), []);
  console.log(`${acknowledged.length} jobs`);
}

main().then(() => process.exit());
