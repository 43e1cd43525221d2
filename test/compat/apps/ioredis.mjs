// The typical work of app_test.go with ioredis.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { Cluster, Redis } from "ioredis";
import { sentinels, serve, setup } from "./serve.mjs";

const { name, cluster, nodes, database, protocol, replicas, ca, password } = setup;
const options = { protocol, connectionName: name, ...(ca && { tls: { ca: readFileSync(ca) }, password }) };
const client = cluster
  ? new Cluster(nodes.map((node) => `redis://${node}`), { scaleReads: replicas ? "slave" : "master", enableAutoPipelining: true, redisOptions: options })
  : sentinels
    ? new Redis({ sentinels, name: "mymaster", ...(setup.detectHangs && { socketTimeout: 15000, sentinelCommandTimeout: 2000 }) })
    : new Redis(`redis://${nodes[0]}/${database}`, options);

await serve({
  save: (key, data, lifetime) => client.set(key, data, "PX", lifetime),
  load: (key, lifetime) => client.getexBuffer(key, "PX", lifetime),

  async fetch(key, lifetime, computed) {
    const cached = await client.getBuffer(key);
    if (cached === null) await client.set(key, computed, "PX", lifetime);
    return cached ?? computed;
  },

  async lock(key, lifetime) {
    const token = randomBytes(16);
    return (await client.set(key, token, "PX", lifetime, "NX")) && token;
  },
  unlock: async (key, token) => (await client.call("DELEX", key, "IFEQ", token)) === 1,

  async allow(key, limit, window) {
    const [, [, count]] = await client.multi().set(key, 0, "PX", window, "NX").incr(key).exec();
    return count <= limit;
  },

  count: (...keys) => Promise.all(keys.map((key) => client.incr(key))),

  async find(prefix) {
    const found = [];
    for (const node of cluster ? client.nodes("master") : [client]) {
      for await (const keys of node.scanBufferStream({ match: `${prefix}*` })) found.push(...keys);
    }
    return found;
  },

  call: (...args) => client.call(...args.map(String)),
});
client.disconnect();
