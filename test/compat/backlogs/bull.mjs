import Queue from "bull";
import { connection, countIntact, name, operate } from "./operate.mjs";

const queue = await new Queue(name, { redis: connection }).isReady();
await operate({
  getWaiting: async () => countIntact(await queue.getWaiting()),
  retryJobs: () => queue.retryJobs(),
  empty: () => queue.empty(),
  clean: async () => (await queue.clean(0, "completed")).length,
  obliterate: () => queue.obliterate(),
});
