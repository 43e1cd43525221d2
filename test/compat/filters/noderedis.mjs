// The Bloom filter API of node-redis, on a plain port and a cluster port.
import { deepStrictEqual as equal, rejects } from "node:assert";
import { RESP_TYPES, createClient, createCluster } from "redis";

const [plain, cluster, protocol] = process.argv.slice(2);
const RESP = Number(protocol);

for (const client of [
  createClient({ url: `redis://${plain}`, RESP }),
  createCluster({ rootNodes: [{ url: `redis://${cluster}` }], RESP }),
]) {
  await client.connect();
  const { bf } = client;
  equal(await bf.reserve("seen", 0.01, 2, { EXPANSION: 4 }), "OK");
  await rejects(bf.reserve("seen", 0.01, 2), /item exists/);
  equal(await bf.add("seen", "a"), true);
  equal(await bf.mAdd("seen", ["a", "b", "c"]), [false, true, true]);
  equal(await bf.exists("seen", "c"), true);
  equal(await bf.mExists("seen", ["b", "z"]), [true, false]);
  equal(await bf.card("seen"), 3);
  const info = await bf.info("seen");
  equal([info.Capacity, info["Number of filters"], info["Expansion rate"]], [10, 2, 4]);
  equal(await bf.insert("fixed", ["a", "a"], { CAPACITY: 10, ERROR: 0.001, NONSCALING: true }), [true, false]);
  const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
  for (let next = await binary.bf.scanDump("seen", 0); next.iterator; next = await binary.bf.scanDump("seen", next.iterator)) {
    equal(await bf.loadChunk("copy", next.iterator, next.chunk), "OK");
  }
  equal(await bf.mExists("copy", ["a", "c", "z"]), [true, true, false]);
  for (const key of ["seen", "fixed", "copy"]) equal(await client.del(key), 1);
  await client.close();
}
