// LangGraph's conformance suite for checkpointers. Each of its tests counts as a round.
// The opt-in deltaChannelHistoryTests are not run: two want writes in task order, and RedisSaver sorts them by time.
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { validate } from "@langchain/langgraph-checkpoint-validation";
import { url } from "./rounds.mjs";

const initializer = {
  checkpointerName: "@langchain/langgraph-checkpoint-redis",
  async createCheckpointer() {
    const saver = await RedisSaver.fromUrl(url);
    const keys = await saver.client.keys("*");
    if (keys.length > 0) await saver.client.del(keys);
    return saver;
  },
  destroyCheckpointer: (saver) => saver.end(),
};

afterEach(() => console.log("round done"));
validate(initializer);
