// Usage: LIBRARY work, or LIBRARY send NUMBER. A worker or subscriber appends each number to the file done.
const { appendFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

const [library, role, number] = process.argv.slice(2);
const url = process.env.REDIS;
const connection = { host: new URL(url).hostname, port: Number(new URL(url).port) };
const done = (n) => appendFileSync('done', `${n}\n`);
const report = (error) => console.error(String(error));
const ioredis = () => new (require('ioredis'))(connection).on('error', report);
const socketIO = () => new (require('socket.io').Server)({ adapter: require('@socket.io/redis-adapter').createAdapter(ioredis(), ioredis()) });

// repeat publishes until the process is killed, because the subscriber may not have reconnected yet.
async function repeat(client, publish = () => client.publish(library, number)) {
  for (;; await sleep(200)) await publish(client);
}

({
  bullmq: {
    work: () => new (require('bullmq').Worker)('jobs', async (job) => done(job.name), { connection }).on('error', report),
    send: () => new (require('bullmq').Queue)('jobs', { connection }).add(number, {}),
  },
  ioredis: {
    work: () => ioredis().on('message', (_, n) => done(n)).subscribe(library),
    send: () => repeat(ioredis()),
  },
  'node-redis': {
    work: async () => (await require('redis').createClient({ url }).on('error', report).connect()).subscribe(library, done),
    send: () => repeat(ioredis()),
  },
  'socket.io': {
    work: () => socketIO().on('number', done),
    send: () => repeat(socketIO(), (server) => server.serverSideEmit('number', number)),
  },
})[library][role]();
