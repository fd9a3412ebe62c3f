// One socket.io server per node, each with one WebSocket client. Each round broadcasts to a room.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createServer } = require('node:http');
const { createAdapter } = require('@socket.io/redis-adapter');
const { Redis } = require('ioredis');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const { connections, eventually, onError, rounds } = require('./deployment.cjs');

async function start(connection, i) {
  const redis = () => new Redis(connection).on('error', onError(i));
  const http = createServer();
  const server = new Server(http, { adapter: createAdapter(redis(), redis()) });
  server.on('connection', (socket) => {
    socket.data.instance = i;
    socket.join('room');
  });
  server.on('identify', (reply) => reply(i));
  await once(http.listen(0, '127.0.0.1'), 'listening');

  const received = connections.map(() => []); // by sender
  const client = io(`http://127.0.0.1:${http.address().port}`, { transports: ['websocket'] });
  client.on('round', (sender, round) => received[sender].push(round));
  client.on('identify', (reply) => reply(i));
  await once(client, 'connect');
  return { i, server, received };
}

// findServers makes requests that wait for as many replies as PUBSUB NUMSUB counts servers.
async function findServers(instances) {
  const all = instances.map(({ i }) => i);
  for (const { i, server } of instances) {
    const replies = async () => ({
      sockets: (await server.in('room').fetchSockets()).map((s) => s.data.instance).sort(),
      servers: [i, ...(await server.serverSideEmitWithAck('identify'))].sort(),
      clients: (await server.timeout(5000).emitWithAck('identify')).sort(),
    });
    await eventually(replies, { sockets: all, servers: all, clients: all });
  }
}

async function main() {
  const instances = await Promise.all(connections.map(start));
  const survivors = instances.slice(1);

  await findServers(instances);
  const count = await rounds((round) => {
    for (const { i, server } of instances) server.to('room').emit('round', i, round);
  });
  await findServers(instances);

  // Pub/sub does not replay the messages that the first instance missed while it was disconnected.
  for (const { received } of survivors) {
    for (const sender of survivors) {
      await eventually(() => received[sender.i].at(-1), count - 1);
      assert.deepEqual(received[sender.i], [...Array(count).keys()]);
    }
  }
  console.log(`${count} broadcasts per server`);
}

main().then(() => process.exit());
