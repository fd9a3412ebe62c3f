// Appends numbers to a list through Sentinel, and prints each number that was acknowledged.
// The argument selects the library.
const { setTimeout: sleep } = require("node:timers/promises");

const sentinels = process.env.SENTINELS.split(",").map((addr) => addr.split(":")).map(([host, port]) => ({ host, port: Number(port) }));
const report = (error) => console.error(String(error));

const libraries = {
  async ioredis() {
    const Redis = require("ioredis");
    const client = new Redis({
      sentinels, name: "mymaster", failoverDetector: true, connectTimeout: 1000, sentinelCommandTimeout: 1000, socketTimeout: 1000,
    }).on("error", report);
    return (key, value) => client.rpush(key, value);
  },
  async "node-redis"() {
    const options = { socket: { connectTimeout: 1000, socketTimeout: 1000 }, pingInterval: 300 };
    const client = require("redis").createSentinel({
      sentinelRootNodes: sentinels, name: "mymaster", nodeClientOptions: options, sentinelClientOptions: options,
    }).on("error", report);
    await client.connect();
    return (key, value) => client.rPush(key, value);
  },
};

(async (library) => {
  const push = await libraries[library]();
  for (let n = 0; ; n++) {
    await push(library, String(n)).then(() => console.log(String(n)), report);
    await sleep(20);
  }
})(process.argv[2]);
