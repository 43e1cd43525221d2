// BullMQ: one worker with a concurrency of inFlight.
import { Queue, Worker } from "bullmq";
import { connection, inFlight, name, reportError, run } from "./queue.mjs";

const queue = new Queue(name, { connection }).on("error", reportError);
await run(
  (data) => queue.add("send", data),
  (handle) => new Worker(name, handle, { connection, concurrency: inFlight }).on("error", reportError).on("failed", (_, error) => reportError(error)),
);
