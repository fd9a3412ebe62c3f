// Checks the commands that a cluster client sends to several nodes, and reads from replicas.
const assert = require('node:assert/strict');
const { ClusterScanCursor } = require('@valkey/valkey-glide');
const Redis = require('ioredis');
const { eventually } = require('./deployment.cjs');
const { nodes, cluster } = require('./glide_clients.cjs');

const keys = Array.from({ length: 500 }, (_, i) => `key:${i}`).sort();
const servers = nodes.map((node) => new Redis(node));

async function scan(client) {
  const found = new Set();
  for (let cursor = new ClusterScanCursor(), page; !cursor.isFinished();) {
    [cursor, page] = await client.scan(cursor, { count: 100 });
    page.forEach((key) => found.add(key));
  }
  return [...found].sort();
}

// strlenCalls returns how many STRLEN commands each node has run.
const strlenCalls = () => Promise.all(servers.map(async (server) =>
  Number(/cmdstat_strlen:calls=(\d+)/.exec(await server.info('commandstats'))?.[1] ?? 0)));

// checkReplicaReads checks that the client reads a key of each master on the other nodes.
async function checkReplicaReads(name, client) {
  const reads = 10;
  const ranges = await servers[0].cluster('slots');
  const slots = await Promise.all(keys.map((key) => servers[0].cluster('keyslot', key)));
  for (const [i, server] of servers.entries()) {
    const id = await server.cluster('myid');
    const [first, last] = ranges.find(([, , master]) => master[2] === id);
    const key = keys[slots.findIndex((slot) => slot >= first && slot <= last)];
    // A replica that lags redirects the read to its master.
    await eventually(async () => {
      const before = await strlenCalls();
      for (let n = 0; n < reads; n++) assert.equal(await client.strlen(key), key.length);
      const calls = (await strlenCalls()).map((count, node) => count - before[node]);
      return { name, onMaster: calls[i], total: calls.reduce((a, b) => a + b) };
    }, { name, onMaster: 0, total: reads });
  }
}

async function checkFunctions(client) {
  const library = "#!lua name=library\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)";
  assert.equal(await client.functionLoad(library), 'library');
  assert.deepEqual(await Promise.all(keys.map((key) => client.fcall('read', [key], []))), keys);
  assert.equal(await client.functionDelete('library'), 'OK');
  await assert.rejects(client.fcall('read', [keys[0]], []), /Function not found/);
}

(async () => {
  const primary = await cluster('primary');
  const replica = await cluster('preferReplica');
  await servers[0].flushall();
  await servers[0].function('flush');
  await Promise.all(keys.map((key) => primary.set(key, key)));

  assert.deepEqual(await scan(primary), keys);
  assert.equal(await primary.dbsize(), keys.length);
  await eventually(() => scan(replica), keys);
  await eventually(() => replica.dbsize(), keys.length);
  await checkReplicaReads('GLIDE', replica);
  await checkReplicaReads('ioredis', new Redis.Cluster(nodes, { scaleReads: 'slave', slotsRefreshTimeout: 60_000 }));
  await checkFunctions(primary);

  assert.equal(await primary.flushall(), 'OK');
  assert.equal(await servers[0].exists(keys), 0);
  process.exit(0);
})();
