// Bee-Queue: jobs that run at once, later, or again after they have failed.
import Queue from "bee-queue";
import { database, host, pause, persist, port, tell, whileOpen } from "./work.mjs";

const queue = new Queue("thumbnails", {
  redis: { host, port, db: database, retry_strategy: () => 50 },
  stallInterval: 2000,
  activateDelayedJobs: true,
});
queue.on("error", (error) => tell("error", error.message));
// A worker fetches a job's data after it has taken the job. If a node dies meanwhile, the job may count as stalled before it begins.
queue.on("stalled", (id) => tell("returned", id));
queue.checkStalledJobs(1000, () => {});
process.on("unhandledRejection", (error) => tell("error", error.message)); // of a later check, which is repeated

const seen = new Set();
queue.process(4, async (job) => {
  if (job.data.fails && job.options.retries === 5) throw new Error("on purpose");
  tell("done", job.id);
  seen.add(job.id);
});

const added = await whileOpen(async (i) => {
  const id = `picture-${i}`;
  await persist(() => {
    const job = queue.createJob({ fails: i % 3 === 2 }).setId(id).retries(5).backoff("fixed", 20); // the id makes a repetition harmless
    return (i % 3 === 1 ? job.delayUntil(Date.now() + 200) : job).save();
  });
  tell("added", id);
});
while (seen.size < added) await pause(50);
tell("left", JSON.stringify(await persist(() => queue.checkHealth())));
process.exit(0);
