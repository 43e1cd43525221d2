import { deepStrictEqual as equal, ok } from "node:assert";
import { Annotation, Command, START, StateGraph, interrupt } from "@langchain/langgraph";
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { dims, embeddings, repeat, url } from "./rounds.mjs";

const checkpointer = await RedisSaver.fromUrl(url);
const store = await RedisStore.fromConnString(url, { index: { dims, embed: embeddings }, ttl: { defaultTTL: 60 } });
const graph = new StateGraph(Annotation.Root({ log: Annotation({ reducer: (a, b) => a.concat(b), default: () => [] }) }))
  .addNode("draft", () => ({ log: ["draft"] }))
  .addNode("review", () => ({ log: [interrupt("publish?")] }))
  .addEdge(START, "draft")
  .addEdge("draft", "review")
  .compile({ checkpointer });

async function converse(thread_id) {
  const config = { configurable: { thread_id } };
  const steps = async (filter) => {
    const found = [];
    for await (const state of graph.getStateHistory(config, { filter })) found.push(state.metadata.step);
    return found.sort();
  };
  await graph.invoke({ log: ["request"] }, config);
  equal((await graph.getState(config)).next, ["review"]);
  equal(await graph.invoke(new Command({ resume: "approved" }), config), { log: ["request", "draft", "approved"] });
  equal(await steps(), [-1, 0, 1, 2]);
  equal(await steps({ source: "loop" }), [0, 1, 2]);
  equal(await steps({ step: -1 }), [-1]);
  equal(await steps({ unindexed: "value" }), []);
  await checkpointer.deleteThread(thread_id);
  equal(await steps(), []);
}

// The store finds items by searching, so a stale or failed search shows as a lost or duplicated item.
async function remember(round) {
  const notes = ["notes", "a", `550e8400-0e12-41d4-a716-${round}`];
  const keys = (items) => items.map((item) => item.key);
  const texts = { "pet:1": "cats sleep all day", "ann@example.com": "trains leave at noon", "two words": "bread needs yeast" };
  for (const version of [1, 2]) {
    for (const [key, text] of Object.entries(texts)) {
      await store.put(notes, key, { text, version });
      equal((await store.get(notes, key)).value, { text, version });
    }
  }
  await store.put(["archive"], `round-${round}`, { text: "when do trains leave" });
  equal(keys(await store.search(notes)).sort(), Object.keys(texts).sort());
  equal(await store.search(notes, { filter: { version: { $lt: 2 } } }), []);
  const near = await store.search(["notes"], { query: "when do trains leave bread", limit: 2 });
  equal(keys(near), ["ann@example.com", "two words"]);
  ok(near[0].score > near[1].score);
  equal(await store.listNamespaces(), [["archive"], notes]);
  for (const key of Object.keys(texts)) {
    await store.delete(notes, key);
    equal(await store.get(notes, key), null);
  }
  const { totalDocuments, vectorDocuments, indexInfo } = await store.getStatistics();
  equal([totalDocuments, vectorDocuments, Number(indexInfo.numDocs)], [round + 1, round + 1, round + 1]);
}

await repeat((round) => Promise.all([converse(`user@example.com/chat-${round}`), remember(round)]));
