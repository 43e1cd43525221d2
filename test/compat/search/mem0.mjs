import { deepStrictEqual as equal } from "node:assert";
import { dims, embeddings, repeat, url } from "./rounds.mjs";

process.env.MEM0_TELEMETRY = "false"; // read when the package is loaded
const { Memory } = await import("mem0ai/oss");

// The language model always extracts the same facts.
const facts = ["drinks green tea", "rides a bicycle"];
const model = { invoke: async () => ({ content: JSON.stringify({ memory: facts.map((text, id) => ({ id: `${id}`, text })) }) }) };
const texts = ({ results }) => results.map((result) => result.memory);

await repeat(async (round) => {
  // mem0 drops and recreates its index at every start, and searches it at once.
  const memory = new Memory({
    disableHistory: true,
    llm: { provider: "langchain", config: { model } },
    embedder: { provider: "langchain", config: { model: embeddings } },
    vectorStore: { provider: "redis", config: { redisUrl: url, collectionName: "memories", embeddingModelDims: dims, dimension: dims } },
  });
  equal(texts(await memory.getAll({ filters: { user_id: "regular" }, topK: 10000 })).length, round);
  await memory.add(`ordered tea ${round}`, { userId: "regular", infer: false });

  const ann = { userId: "ann@example.com", runId: `run-${round}` };
  const filters = { user_id: ann.userId, run_id: ann.runId };
  equal(texts(await memory.add("I cycle to the tea house", ann)), facts);
  equal(texts(await memory.add("I cycle to the tea house", ann)), []); // it finds the duplicates by searching
  const found = await memory.search("ordered tea", { filters, topK: 1 });
  equal(texts(found), ["drinks green tea"]);
  await memory.update(found.results[0].id, "drinks black coffee");
  equal(texts(await memory.search("coffee", { filters, topK: 1 })), ["drinks black coffee"]);
  await memory.delete(found.results[0].id);
  equal(texts(await memory.getAll({ filters })), ["rides a bicycle"]);
  await memory.deleteAll(ann);
  equal(texts(await memory.getAll({ filters })), []);
});
