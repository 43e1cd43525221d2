// Bull: one worker with a concurrency of inFlight.
import Queue from "bull";
import { connection, inFlight, name, reportError, run } from "./queue.mjs";

const queue = new Queue(name, { redis: connection }).on("error", reportError).on("failed", (_, error) => reportError(error));
await run(
  (data) => queue.add(data),
  (handle) => (queue.process(inFlight, handle), queue),
);
