// BullMQ: bulks of jobs that run at once, later, before others, or again after they have failed. Its events are a stream, which must tell of each job's end.
import { Queue, QueueEvents, Worker } from "bullmq";
import { database, host, pause, persist, port, tell, whileOpen } from "./work.mjs";

const connection = { host, port, db: database, maxRetriesPerRequest: null };
const queue = new Queue("invoices", { connection });
const events = new QueueEvents("invoices", { connection, lastEventId: "0" });
const kinds = [{}, { delay: 200 }, { priority: 1 }, { attempts: 5, backoff: 2500 }, { lifo: true }];

const work = async (job) => {
  if (job.data.fails && job.attemptsMade === 0) throw new Error("on purpose");
  tell("done", job.id, job.processedOn);
  return job.id;
};
const worker = new Worker("invoices", work, { connection, concurrency: 10, lockDuration: 4000, stalledInterval: 2000, maxStalledCount: 10 });
for (const part of [queue, events, worker]) part.on("error", (error) => tell("error", error.message));

const ended = new Set();
events.on("completed", ({ jobId, returnvalue }) => (returnvalue === jobId ? ended.add(jobId) : tell("wrong", `${jobId} returned ${returnvalue}`)));
// A job that was done fails all the same if nobody knows whether its end was stored.
events.on("failed", ({ jobId, failedReason }) => (failedReason.startsWith("UNKNOWN") ? ended.add(jobId) : tell("wrong", `${jobId} failed: ${failedReason}`)));

const bulk = 20;
const addBulk = async (number) => {
  const jobs = Array.from({ length: bulk }, (_, i) => {
    const jobId = `invoice-${number}-${i}`; // makes a repetition harmless
    return { name: "send", data: { fails: i % 5 === 3 }, opts: { jobId, ...kinds[i % 5] } };
  });
  await persist(() => queue.addBulk(jobs));
  for (const { opts } of jobs) tell("added", opts.jobId);
};
let bulks = await whileOpen(addBulk, 100);
while (bulks < 2000 / bulk) await addBulk(++bulks);

while (ended.size < bulks * bulk) await pause(50);
const { completed, failed, ...others } = await persist(() => queue.getJobCounts());
if (completed + failed !== ended.size || Object.values(others).some((count) => count > 0)) tell("wrong", JSON.stringify({ completed, failed, ...others }));
await worker.close(true);
process.exit(0);
