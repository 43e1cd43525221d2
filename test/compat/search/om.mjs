import { deepStrictEqual as equal } from "node:assert";
import { createClient } from "redis";
import { EntityId, Repository, Schema } from "redis-om";
import { repeat, url } from "./rounds.mjs";

const client = await createClient({ url }).connect();
const fields = {
  code: { type: "string", caseSensitive: true },
  owner: { type: "text", matcher: "dm:en", stemming: false },
  motto: { type: "text", sortable: true, normalized: false, weight: 2 },
  goods: { type: "string[]" },
  staff: { type: "number", sortable: true },
  open: { type: "boolean" },
  since: { type: "date" },
  place: { type: "point" },
  memo: { type: "string", indexed: false },
};
const shops = Object.entries({
  a: ["X-1 b", "John", "baking fresh bread", ["bread", "tea"], 3, true, new Date("2001-01-01"), { longitude: 13.4, latitude: 52.5 }, "m"],
  b: ["x-1 b", "Mary", "Zesty fresh lemons", ["fruit", "tea"], 10, false, new Date("2011-01-01"), { longitude: 2.3, latitude: 48.9 }],
  c: ["Y-2", "Peter", "cheap tools", ["tools"], 25, true],
}).map(([id, values]) => [id, Object.fromEntries(values.map((value, i) => [Object.keys(fields)[i], value]))]);

async function work(dataStructure) {
  const repository = new Repository(new Schema(`shop${dataStructure}`, fields, { dataStructure }), client);
  const ids = (found) => found.map((entity) => entity[EntityId]).join("");
  const where = (field) => repository.search().where(field);
  await repository.createIndex(); // drops the missing index first, and compares the error's text
  for (const [id, shop] of shops) await repository.save(id, shop);
  for (const [search, want] of [
    [where("code").eq("X-1 b"), "a"],
    [where("code").not.eq("X-1 b"), "bc"],
    [where("owner").matches("Jon"), "a"],
    [where("motto").matches("baked"), "a"],
    [where("motto").matches("lemons fresh"), "b"],
    [where("motto").matches("che*"), "c"],
    [where("motto").matchesExactly("fresh bread"), "a"],
    [where("motto").matches("toolz", { fuzzyMatching: true }), "c"],
    [where("goods").containsOneOf("fruit", "tools"), "bc"],
    [where("goods").contains("tea").and("open").true(), "a"],
    [where("staff").gt(10).or("open").false(), "bc"],
    [where("since").before(new Date("2005-01-01")), "a"],
    [where("place").inRadius((circle) => circle.origin(2, 49).radius(50).kilometers), "b"],
  ]) {
    equal([dataStructure, search.query, ids(await search.sortAscending("staff").return.all())], [dataStructure, search.query, want]);
  }
  equal(ids(await repository.search().sortAscending("motto").return.all({ pageSize: 2 })), "bac");
  equal(await repository.search().return.maxId("staff"), "c");
  equal(await where("staff").eq(3).return.first(), await repository.fetch("a"));
  await repository.save({ ...(await repository.fetch("a")), staff: 99 });
  equal(await repository.search().sortDescending("staff").return.pageOfIds(0, 2), ["a", "c"]);
  await repository.remove("a", "b");
  equal(await repository.search().return.count(), 1);
  await repository.dropIndex();
}

await repeat(() => Promise.all([work("HASH"), work("JSON")]));
