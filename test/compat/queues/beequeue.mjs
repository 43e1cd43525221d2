// Bee-Queue: one worker with a concurrency of inFlight.
import Queue from "bee-queue";
import { connection, inFlight, name, reportError, run } from "./queue.mjs";

const queue = new Queue(name, { redis: connection }).on("error", reportError).on("failed", (_, error) => reportError(error));
await run(
  (data) => queue.createJob(data).save(),
  (handle) => (queue.process(inFlight, handle), { close: () => queue.close(30000) }),
);
