// The typical work of app_test.go with node-redis.
import { randomBytes } from "node:crypto";
import { createClient, createCluster, createSentinel, RESP_TYPES } from "@redis/client";
import { sentinels, serve, setup } from "./serve.mjs";

const { name, cluster, nodes, database, protocol, replicas } = setup;
const options = { RESP: protocol, name, pingInterval: 1000 };
const connection = cluster
  ? createCluster({ RESP: protocol, rootNodes: nodes.map((node) => ({ url: `redis://${node}` })), useReplicas: replicas, defaults: options })
  : sentinels
    ? createSentinel({ name: "mymaster", sentinelRootNodes: sentinels, ...(setup.detectHangs && { sentinelClientOptions: { pingInterval: 1000, socket: { socketTimeout: 3000 } } }) })
    : createClient({ url: `redis://${nodes[0]}/${database}`, ...options });
connection.on("error", (error) => console.error(error.message));
await connection.connect();
const client = connection.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });

await serve({
  save: (key, data, lifetime) => client.set(key, data, { PX: lifetime }),
  load: (key, lifetime) => client.getEx(key, { type: "PX", value: lifetime }),

  async fetch(key, lifetime, computed) {
    const cached = await client.get(key);
    if (cached === null) await client.set(key, computed, { PX: lifetime });
    return cached ?? computed;
  },

  async lock(key, lifetime) {
    const token = randomBytes(16);
    return (await client.set(key, token, { PX: lifetime, NX: true })) && token;
  },
  unlock: async (key, token) => (await client.delEx(key, { condition: "IFEQ", matchValue: token })) === 1,

  async allow(key, limit, window) {
    const [, count] = await client.multi().set(key, 0, { PX: window, NX: true }).incr(key).exec();
    return count <= limit;
  },

  count: (...keys) => Promise.all(keys.map((key) => client.incr(key))),

  async find(prefix) {
    const found = [];
    for await (const keys of client.scanIterator({ MATCH: `${prefix}*` })) found.push(...keys);
    return found;
  },
});
// destroy rejects a PING that is under way, and the client would report that as an error.
connection.removeAllListeners("error").on("error", () => {});
client.destroy();
