// A BullMQ producer and worker. See program in workload_test.go.
import { createRequire } from "node:module";
import { setTimeout } from "node:timers/promises";

const { Queue, Worker } = createRequire(import.meta.url)("bullmq"); // import would ignore NODE_PATH
const connection = { host: "redis", password: "secret" };
const report = (error) => console.log(`error ${error.message}`);

const queue = new Queue("jobs", { connection }).on("error", report);
new Worker("jobs", async (job) => console.log(`done ${job.data.number}`), { connection }).on("error", report);
for (let number = 1; ; number++) {
  try {
    await queue.add("job", { number }, { jobId: `job-${number}` });
    console.log(`acknowledged ${number}`);
  } catch (error) {
    report(error);
  }
  await setTimeout(100);
}
