import { Queue, Worker } from "bullmq";
import { connection, countIntact, name, operate } from "./operate.mjs";

const queue = new Queue(name, { connection });

// removeOnComplete completes one job, which removes all older ones but 999, and returns how often the job has run.
async function removeOnComplete() {
  await queue.add("send", {}, { removeOnComplete: { count: 1000 } });
  let runs = 0;
  await new Promise((resolve, reject) => {
    new Worker(name, async () => runs++, { connection })
      .on("completed", resolve)
      .on("failed", (_, error) => reject(error))
      .on("error", (error) => error.message.startsWith("BUSY") || reject(error));
  });
  return runs;
}

await operate({
  removeOnComplete,
  getWaiting: async () => countIntact(await queue.getWaiting()),
  retryJobs: () => queue.retryJobs(),
  promoteJobs: () => queue.promoteJobs(),
  drain: () => queue.drain(),
  clean: async () => (await queue.clean(0, 0, "completed")).length,
  obliterate: () => queue.obliterate(),
});
