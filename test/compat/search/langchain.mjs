import { deepStrictEqual as equal, ok } from "node:assert";
import { FluentRedisVectorStore, Geo, Num, RedisVectorStore, Tag, Text } from "@langchain/redis";
import { createClient } from "redis";
import { embeddings, repeat, url } from "./rounds.mjs";

const redisClient = await createClient({ url }).connect();
const documents = [
  ["red apples grow here", ["fruit", "farm-shop"], 2020, "autumn harvest guide", "13.40,52.52"],
  ["green apples taste sour", ["fruit"], 2022, "guide to tasting", "2.35,48.86"],
  ["trains leave at noon", ["travel"], 2024, "railway timetable", "13.06,52.40"],
].map(([pageContent, kind, year, title, place]) => ({ pageContent, metadata: { kind, year, title, place } }));
const years = (found) => found.map((document) => document.metadata.year);

async function basic() {
  const store = new RedisVectorStore(embeddings, { redisClient, indexName: "basic", ttl: 3600 });
  // The store numbers new keys from the count in FT.INFO, so a stale count would overwrite documents.
  for (const document of documents) await store.addDocuments([document]);
  equal(years(await store.similaritySearch("sour apples", 5)), [2022, 2020, 2024]);
  const [[best, distance]] = await store.similaritySearchWithScore("red apples", 1);
  equal(best.metadata, documents[0].metadata);
  ok(Math.abs(distance - (1 - Math.SQRT1_2)) < 1e-5, `distance ${distance}`);
  equal(years(await store.similaritySearch("sour apples", 5, ["harvest", "absent"])), [2020]);
  await store.delete({ ids: ["1"] });
  equal(years(await store.similaritySearch("sour apples", 5)), [2020, 2024]);
  await store.delete({ deleteAll: true });
  equal(await store.checkIndexExists(), false);
  equal(await redisClient.keys("doc:basic:*"), []);
}

async function fluent() {
  const types = { kind: "tag", year: "numeric", title: "text", place: "geo" };
  const customSchema = Object.entries(types).map(([name, type]) => ({ name, type }));
  const store = await FluentRedisVectorStore.fromDocuments(documents, embeddings, { redisClient, indexName: "fluent", customSchema });
  for (const [filter, want] of [
    [Tag("kind").eq("fruit"), [2022, 2020]],
    [Tag("kind").eq(["farm-shop", "travel"]), [2020, 2024]],
    [Tag("kind").ne("fruit"), [2024]],
    [Tag("kind").eq("fruit").and(Num("year").gt(2020)), [2022]],
    [Num("year").lt(2022).or(Num("year").eq(2024)), [2020, 2024]],
    [Text("title").eq("harvest guide"), [2020]],
    [Text("title").eq("guide harvest"), []],
    [Text("title").match("guides"), [2022, 2020]],
    [Text("title").wildcard("rail*"), [2024]],
    [Text("title").fuzzy("timetabel"), [2024]],
    [Geo("place").within(13.4, 52.5, 50, "km"), [2020, 2024]],
    [Geo("place").outside(13.4, 52.5, 50, "km"), [2022]],
  ]) {
    equal([`${filter}`, years(await store.similaritySearch("sour apples", 5, filter))], [`${filter}`, want]);
  }
  ok(await store.dropIndex(true), "FT.DROPINDEX DD failed");
}

await repeat(() => Promise.all([basic(), fluent()]));
