// Hybrid search, highlighting and narrow vectors in node-redis, on a plain port and a cluster port.
import { deepStrictEqual as equal, ok, rejects } from "node:assert";
import { createClient, createCluster } from "redis";

const [plain, cluster, protocol] = process.argv.slice(2);
const RESP = Number(protocol);

// The encoders are exact for the small positive integers and zeros that they get here.
const bits = (n) => new Uint32Array(Float32Array.of(n).buffer)[0];
const encoders = {
  FLOAT32: (v) => Float32Array.from(v),
  FLOAT16: (v) => Uint16Array.from(v, (n) => n && (bits(n) >> 13) - ((127 - 15) << 10)),
  BFLOAT16: (v) => Uint16Array.from(v, (n) => bits(n) >> 16),
  INT8: (v) => Int8Array.from(v),
  UINT8: (v) => Uint8Array.from(v),
};
const blob = (type, v) => Buffer.from(encoders[type](v).buffer);
const vectorField = (TYPE, ALGORITHM) => ({ type: "VECTOR", ALGORITHM, TYPE, DIM: 2, DISTANCE_METRIC: "L2" });
const plainObjects = (rows) => rows.map((row) => ({ ...row }));
const books = [
  { title: "rivers and more rivers", genre: "travel", year: 2019, v: [3, 0] },
  { title: "one two three four five down the river by raft six seven eight nine ten", genre: "travel", year: 1987, v: [0, 0] },
  { title: "baking bread", genre: "food", year: 2001, v: [1, 0] },
];

async function hybrid({ ft }) {
  const query = async (options) =>
    ft.hybrid("books", {
      SEARCH: { query: "rivers", SCORER: "DISMAX" },
      VSIM: { field: "@v", vector: "$q", method: { type: "KNN", K: 2, EF_RUNTIME: 20 } },
      PARAMS: { q: blob("FLOAT32", [0, 0]) },
      ...options,
    });
  const fused = await query({ COMBINE: { method: { type: "RRF", CONSTANT: 0, WINDOW: 5 } }, TIMEOUT: 0 });
  equal([fused.totalResults, fused.warnings], [3, []]);
  ok(fused.executionTime > 0);
  equal(plainObjects(fused.results), [
    { __key: "book:1", __score: "1.5" },
    { __key: "book:0", __score: "1" },
    { __key: "book:2", __score: "0.5" },
  ]);
  const linear = await query({
    SEARCH: { query: "bread", SCORER: "BM25STD.NORM", YIELD_SCORE_AS: "text" },
    VSIM: { field: "@v", vector: "$q", method: { type: "RANGE", RADIUS: 9, EPSILON: 0.1 }, FILTER: "@year:[2000 +inf]", YIELD_SCORE_AS: "near" },
    COMBINE: { method: { type: "LINEAR", ALPHA: 0.5, BETA: 2 }, YIELD_SCORE_AS: "both" },
    LOAD: ["@year"],
    NOSORT: true,
  });
  equal(plainObjects(linear.results), [
    { text: "1", near: "0.5", both: "1.5", year: "2001" },
    { near: "0.1", both: "0.2", year: "2019" },
  ]);
  const grouped = await query({
    LOAD: "*",
    GROUPBY: { fields: "@genre", REDUCE: { type: "COUNT", AS: "n" } },
    APPLY: { expression: "@n * 10", AS: "tens" },
    SORTBY: { fields: [{ field: "@n", direction: "DESC" }] },
    FILTER: "@n > 1",
    LIMIT: { offset: 0, count: 5 },
  });
  equal(plainObjects(grouped.results), [{ genre: "travel", n: "2", tens: "20" }]);
  await rejects(query({ EXPLAINSCORE: true }), /EXPLAINSCORE is not supported/);
}

async function highlighting({ ft }) {
  const titles = async (options) =>
    (await ft.search("books", "river", { SORTBY: "year", ...options })).documents.map((d) => d.value.title);
  equal((await titles({ HIGHLIGHT: true }))[1], "<b>rivers</b> and more <b>rivers</b>");
  equal((await titles({ HIGHLIGHT: { FIELDS: "genre" } }))[1], books[0].title);
  const summaries = await titles({
    RETURN: "title",
    SUMMARIZE: { FIELDS: ["title"], FRAGS: 1, LEN: 4, SEPARATOR: "|" },
    HIGHLIGHT: { FIELDS: ["title"], TAGS: { open: "[", close: "]" } },
  });
  equal(summaries[0], "down the [river] by raft|");
  equal((await titles({ SUMMARIZE: true }))[1], "rivers and more rivers... ");
}

async function narrowVectors(client, type, ON) {
  const { ft } = client;
  const field = vectorField(type, ON === "HASH" ? "HNSW" : "FLAT");
  await ft.create("narrow", ON === "HASH" ? { v: field } : { "$.v": { ...field, AS: "v" } }, { ON, PREFIX: "narrow:" });
  for (const [i, { v }] of books.entries()) {
    await (ON === "HASH" ? client.hSet(`narrow:${i}`, "v", blob(type, v)) : client.json.set(`narrow:${i}`, "$", { v }));
  }
  const PARAMS = { q: blob(type, [3, 4]) };
  const { documents } = await ft.search("narrow", "*=>[KNN 2 @v $q AS d]", { PARAMS, RETURN: "d", SORTBY: "d" });
  equal([type, ON, ...documents.flatMap((d) => [d.id, d.value.d])], [type, ON, "narrow:0", "16", "narrow:2", "20"]);
  const { results } = await ft.hybrid("narrow", { SEARCH: { query: "none" }, VSIM: { field: "@v", vector: "$q" }, PARAMS });
  equal(results.map((row) => row.__key), ["narrow:0", "narrow:2", "narrow:1"]);
  equal((await ft.info("narrow")).attributes[0].data_type, type);
  await ft.dropIndex("narrow", { DD: true });
}

for (const client of [
  createClient({ url: `redis://${plain}`, RESP }),
  createCluster({ rootNodes: [{ url: `redis://${cluster}` }], RESP }),
]) {
  await client.connect();
  await client.ft.create("books", { title: "TEXT", genre: "TAG", year: "NUMERIC", v: vectorField("FLOAT32", "HNSW") }, { PREFIX: "book:" });
  for (const [i, book] of books.entries()) await client.hSet(`book:${i}`, { ...book, v: blob("FLOAT32", book.v) });
  await hybrid(client);
  await highlighting(client);
  await client.ft.dropIndex("books", { DD: true });
  if (!client.masters) {
    for (const type of ["FLOAT16", "BFLOAT16", "INT8", "UINT8"]) {
      for (const on of ["HASH", "JSON"]) await narrowVectors(client, type, on);
    }
  }
  await client.close();
}
