// The search and JSON APIs of Valkey GLIDE, in both protocols, on a plain port and a cluster port.
import { deepStrictEqual as equal, rejects } from "node:assert";
import glide from "@valkey/valkey-glide";

const { Batch, GlideClient, GlideClusterClient, GlideFt, GlideJson, ProtocolVersion } = glide;
glide.Logger.init("off");
const [plain, cluster] = process.argv.slice(2);
const object = (record) => Object.fromEntries(record.map(({ key, value }) => [key, value]));
const documents = ([total, hits]) => [total, hits.map(({ key, value }) => [key, object(value)])];
const vector = (...components) => Buffer.from(new Float32Array(components).buffer);

async function checkJSON(client) {
  equal(await GlideJson.set(client, "book:1", "$", '{"title":"Down the river","genre":"travel","year":1986,"v":[1,0]}'), "OK");
  equal(await GlideJson.set(client, "book:2", "$", '{"title":"Northern rivers","genre":"travel","year":2019,"v":[0,1]}'), "OK");
  equal(await GlideJson.set(client, "book:1", "$", "{}", { conditionalChange: "NX" }), null);
  equal(await GlideJson.numincrby(client, "book:1", "$.year", 1), "[1987]");
  equal(await GlideJson.numincrby(client, "book:1", ".year", 1), "1988");
  equal(await GlideJson.nummultby(client, "book:1", "$.year", 1), "[1988]");
  equal(await GlideJson.get(client, "book:1", { path: "$.year" }), "[1988]");
  equal(await GlideJson.mget(client, ["book:1", "book:2"], "$.year"), ["[1988]", "[2019]"]);
  equal(await GlideJson.type(client, "book:1", { path: "$.year" }), ["integer"]);
  equal(await GlideJson.type(client, "book:1"), "object");
  equal(await GlideJson.type(client, "none"), null);
  equal(await GlideJson.set(client, "book:1", "$.read", "false"), "OK");
  equal(await GlideJson.toggle(client, "book:1", { path: "$.read" }), [true]);
  equal(await GlideJson.toggle(client, "book:1", { path: ".read" }), false);
  equal(await GlideJson.arrappend(client, "book:1", "$.v", ["5"]), [3]);
  equal(await GlideJson.arrpop(client, "book:1", { path: "$.v" }), ["5"]);
  equal(await GlideJson.objkeys(client, "book:1"), ["title", "genre", "year", "v", "read"]);
  equal(await GlideJson.del(client, "book:1", { path: "$.read" }), 1);
}

async function checkSearch(client) {
  const schema = [
    { type: "TEXT", name: "$.title", alias: "title", nosuffixtrie: true },
    { type: "TAG", name: "$.genre", alias: "genre" },
    { type: "NUMERIC", name: "$.year", alias: "year", sortable: true },
    { type: "VECTOR", name: "$.v", alias: "v", attributes: { algorithm: "HNSW", dimensions: 2, distanceMetric: "L2" } },
  ];
  const options = { dataType: "JSON", prefixes: ["book:"], noStopWords: true, withOffsets: true };
  equal(await GlideFt.create(client, "books", schema, options), "OK");
  await rejects(GlideFt.create(client, "books", schema, options), /already exists/);
  // The cluster client concatenates the lists of all nodes.
  equal(new Set(await GlideFt.list(client)), new Set(["books"]));

  const search = (query, options) => GlideFt.search(client, "books", query, options);
  const year = [{ fieldIdentifier: "year" }];
  equal(documents(await search("river", { returnFields: year, sortby: "year", sortbyOrder: "DESC" })),
    [2, [["book:2", { year: "2019" }], ["book:1", { year: "1988" }]]]);
  equal(documents(await search("the", { nocontent: true, shardScope: "ALLSHARDS", consistency: "CONSISTENT" })), [1, [["book:1", {}]]]);
  equal(await search("the", { returnFields: year, sortby: "year", withsortkeys: true }),
    [1, [{ key: "book:1", value: ["#1988", [{ key: "year", value: "1988" }]] }]]);
  equal(await search("river", { count: true }), [2]);
  equal(await search("lake"), [0]);
  const nearest = { params: [{ key: "q", value: vector(0, 2) }], returnFields: [{ fieldIdentifier: "__v_score" }], dialect: 2 };
  equal(documents(await search("*=>[KNN 1 @v $q]", nearest)), [1, [["book:2", { __v_score: "1" }]]]);

  const reducers = [{ function: "COUNT", args: [], name: "n" }, { function: "TOLIST", args: ["@year"], name: "years" }];
  const groups = await GlideFt.aggregate(client, "books", "*", { clauses: [{ type: "GROUPBY", properties: ["@genre"], reducers }] });
  equal(groups.map(object), [{ genre: "travel", n: "2", years: ["1988", "2019"] }]);

  equal(await GlideFt.aliasadd(client, "books", "alias"), "OK");
  equal(await GlideFt.aliasupdate(client, "other", "books"), "OK");
  equal(await GlideFt.aliasdel(client, "other"), "OK");
  equal(object(await GlideFt.aliaslist(client)), { alias: "books" });
  const info = await GlideFt.info(client, "alias", { scope: "PRIMARY" });
  equal([info.index_name, info.num_docs, info.attributes.length], ["books", 2, 4]);
  if (client instanceof GlideClient) {
    const batch = new Batch(true).customCommand(["FT.SEARCH", "books", "river", "COUNT"]).hgetall("none");
    equal(await client.exec(batch, true), [[2], []]);
  }
  equal(await GlideFt.dropindex(client, "books"), "OK");
  await rejects(GlideFt.info(client, "books"), /index name/);
}

for (const protocol of [ProtocolVersion.RESP2, ProtocolVersion.RESP3]) {
  for (const [type, address] of [[GlideClient, plain], [GlideClusterClient, cluster]]) {
    const [host, port] = address.split(":");
    const client = await type.createClient({ addresses: [{ host, port: Number(port) }], protocol, requestTimeout: 60_000,
      advancedConfiguration: { connectionTimeout: 60_000 } });
    try {
      await checkJSON(client);
      await checkSearch(client);
      equal(await client.del(["book:1", "book:2"]), 2);
    } finally {
      client.close();
    }
  }
}
