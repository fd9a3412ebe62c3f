// The application's side of the protocol described in deployment_test.go.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');

// The first connection leads to the node that will be killed.
exports.connections = process.env.REDIS.split(',').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});

// onError returns an error handler for instance i. Only the instance on the killed node may see errors.
exports.onError = (i) => (error) => {
  console.error(`instance ${i}:`, error);
  if (i > 0) process.exit(1);
};

// rounds calls work until the test asks it to stop, and returns the number of calls.
exports.rounds = async (work) => {
  let round = 0;
  for (; !fs.existsSync('stop'); round++) {
    await work(round);
    fs.appendFileSync('done', `${round}\n`);
    await sleep(10);
  }
  return round;
};

// eventually waits up to a minute for get to return want.
exports.eventually = async (get, want) => {
  for (const deadline = Date.now() + 60_000; ; await sleep(20)) {
    try {
      return assert.deepEqual(await get(), want);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
};
