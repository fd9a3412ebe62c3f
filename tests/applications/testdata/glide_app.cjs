// Writes and reads with GLIDE in both modes while nodes fail, and checks that no acknowledged write is lost.
const assert = require('node:assert/strict');
const { setTimeout: sleep } = require('node:timers/promises');
const { Batch, ClusterBatch } = require('@valkey/valkey-glide');
const { rounds } = require('./deployment.cjs');
const { standalone, cluster } = require('./glide_clients.cjs');

// These tags are in the 16 different partitions, so a round needs every master.
const tags = [0, 1, 2, 3, 10, 11, 12, 13, 40, 41, 42, 43, 60, 61, 62, 63];
const errors = {};

// retry repeats an idempotent request until it succeeds. The test fails if the rounds stop.
async function retry(name, request) {
  for (; ; await sleep(20)) {
    try {
      return await request();
    } catch (error) {
      errors[name]++;
      console.error(`${name}: ${error}`);
    }
  }
}

// add adds the round's number to two sets in one transaction. Only the standalone client may mix slots.
function add(name, client, tag, round) {
  const [batch, copy] = name === 'standalone' ? [new Batch(true), `copy:${tag}`] : [new ClusterBatch(true), `copy:{${tag}}:${name}`];
  return client.exec(batch.sadd(`{${tag}}:${name}`, [`${round}`]).sadd(copy, [`${round}`]).scard(copy), true);
}

(async () => {
  const clients = { standalone: await standalone(), primary: await cluster('primary'), preferReplica: await cluster('preferReplica') };
  for (const name in clients) errors[name] = 0;
  const count = await rounds((round) => Promise.all(Object.entries(clients).flatMap(([name, client]) => tags.map(async (tag) => {
    const [, , copied] = await retry(name, () => add(name, client, tag, round));
    assert.equal(copied, round + 1, `${name} lost a write to the copy of ${tag}`);
    const size = await retry(name, () => client.scard(`{${tag}}:${name}`));
    if (name !== 'preferReplica') assert.equal(size, round + 1, `${name} lost a write to ${tag}`); // a replica may lag
  }))));
  console.log(`${count} rounds; errors: ${JSON.stringify(errors)}`);
  process.exit(0);
})();
