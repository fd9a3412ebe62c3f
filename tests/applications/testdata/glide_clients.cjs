// Creates the clients of TestGlide. NODES lists the client ports of all nodes.
const { GlideClient, GlideClusterClient, Logger } = require('@valkey/valkey-glide');

Logger.init('error');

const parse = (list) => list.split(',').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});

// The timeouts are long because a test machine can stall.
const options = { requestTimeout: 60_000, advancedConfiguration: { connectionTimeout: 60_000 } };

exports.nodes = parse(process.env.NODES);
exports.standalone = () => GlideClient.createClient({ ...options, addresses: parse(process.env.REDIS) });
exports.cluster = (readFrom) => GlideClusterClient.createClient({ ...options, addresses: exports.nodes, readFrom });
