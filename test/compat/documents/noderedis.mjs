// The JSON API of node-redis, on a plain port and a cluster port.
import { deepStrictEqual as equal, rejects } from "node:assert";
import { createClient, createCluster } from "redis";

const [plain, cluster, protocol] = process.argv.slice(2);
const RESP = Number(protocol);
const user = { name: "Zoë 🚲", age: 30, score: 1.5, active: true, tags: ["a"], address: { city: "Oslo" } };

for (const [client, a, b] of [
  [createClient({ url: `redis://${plain}`, RESP }), "a", "b"],
  [createCluster({ rootNodes: [{ url: `redis://${cluster}` }], RESP }), "{user}a", "{user}b"],
]) {
  await client.connect();
  const { json } = client;
  equal(await json.set(a, "$", user), "OK");
  equal(await json.set(a, "$", {}, { NX: true }), null);
  equal(await json.get(a), user);
  equal(await json.get(a, { path: ["$.age", "$..city"] }), { "$.age": [30], "$..city": ["Oslo"] });
  equal(await json.type(a, { path: "$.score" }), ["number"]);
  equal(await json.numIncrBy(a, "$.age", 1), [31]);
  equal(await json.numMultBy(a, "$.score", 3), [4.5]);
  equal(await json.toggle(a, "$.active"), [0]);
  equal(await json.strAppend(a, "!", { path: "$..city" }), [5]);
  equal(await json.strLen(a, { path: "$..city" }), [5]);
  equal(await json.arrAppend(a, "$.tags", "c", { d: 1 }), [3]);
  equal(await json.arrInsert(a, "$.tags", 1, "b"), [4]);
  equal(await json.arrIndex(a, "$.tags", "c"), [2]);
  equal(await json.arrPop(a, { path: "$.tags" }), [{ d: 1 }]);
  equal(await json.arrTrim(a, "$.tags", 1, 2), [2]);
  equal(await json.arrLen(a, { path: "$.tags" }), [2]);
  equal(await json.merge(a, "$.address", { city: null, zip: 150 }), "OK");
  equal(await json.objKeys(a, { path: "$.address" }), [["zip"]]);
  equal(await json.objLen(a), 6);
  equal(await json.clear(a, { path: "$.tags" }), 1);
  equal(await json.mSet([{ key: a, path: "$.age", value: 1 }, { key: b, path: "$", value: { age: 2 } }]), "OK");
  equal(await json.mGet([a, b], "$.age"), [[1], [2]]);
  equal(await client.multi().json.numIncrBy(a, "$.age", 1).json.get(b).exec(), [[2], { age: 2 }]);
  await rejects(json.get(a, { path: ".absent" }), /does not exist/);
  equal([await json.del(a), await json.forget(b), await json.get(a)], [1, 1, null]);
  await client.close();
}
