// Bull: jobs that run at once, later, before others, or again after they have failed.
import Queue from "bull";
import { database, host, persist, port, tell, whileOpen } from "./work.mjs";

const queue = new Queue("mails", {
  redis: { host, port, db: database, maxRetriesPerRequest: null },
  settings: { lockDuration: 4000, stalledInterval: 2000, maxStalledCount: 10 },
});
queue.on("error", (error) => tell("error", error.message));
queue.on("failed", (job, error) => tell("failed", `${job.id}: ${error.message}`));
queue.on("stalled", (job) => tell("stalled", job.id));

const kinds = [{}, { delay: 200 }, { priority: 1 }, { attempts: 5, backoff: 20 }, { lifo: true }];

let done = 0;
const seen = new Set();
queue.process(4, async (job) => {
  if (job.data.fails && job.attemptsMade === 0) throw new Error("on purpose");
  tell("done", job.id, job.processedOn);
  if (!seen.has(job.id)) done++;
  seen.add(job.id);
  return job.id;
});

const added = await whileOpen(async (i) => {
  const id = `mail-${i}`;
  await persist(() => queue.add({ fails: i % 5 === 3 }, { jobId: id, ...kinds[i % 5] })); // the id makes a repetition harmless
  tell("added", id);
});
while (done < added) await new Promise((resolve) => setTimeout(resolve, 50));
const counts = await persist(() => queue.getJobCounts());
tell("left", JSON.stringify(counts));
await queue.close(true);
process.exit(0);
