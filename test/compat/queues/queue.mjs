// What the programs for Node.js share. See queues_test.go for what a program does.
import { writeSync } from "node:fs";

export const { host, port, database, queue: name, inFlight, sentinels, detectHangs } = JSON.parse(process.argv[2]);
export const connection = sentinels
  ? { sentinels, name: "mymaster", db: database, ...(detectHangs && { socketTimeout: 15000, sentinelCommandTimeout: 2000 }) }
  : { host, port, db: database };

let lines = "";
function flush() {
  if (lines) writeSync(1, lines);
  lines = "";
}

export function report(event, what) {
  if (!lines) setImmediate(flush);
  lines += `${JSON.stringify({ event, id: String(what) })}\n`;
}

export const reportError = (error) => report("error", error.message);

// run adds one job, or starts the workers. add resolves to a job; work takes the function that handles a job, and returns the worker.
export async function run(add, work) {
  process.on("exit", flush).on("unhandledRejection", reportError);
  const addOne = async () => {
    for (;;) {
      try {
        return report("added", (await add({ to: "alice@example.com" })).id);
      } catch (error) {
        reportError(error);
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    }
  };
  if (inFlight === 0) {
    await addOne();
    process.exit(0);
  }
  const worker = work(async (job) => {
    report("done", job.id);
    await addOne();
  });
  process.on("SIGTERM", () => worker.close().finally(() => process.exit(0)));
}
