import { once } from "node:events";
import Queue from "bee-queue";
import { connection, countIntact, jobs, name, operate, operation } from "./operate.mjs";

const queue = new Queue(name, { redis: connection, activateDelayedJobs: operation === "activateDelayedJobs" });
await operate({
  getJobs: async () => {
    const size = 50000; // the library overflows its stack with much larger pages, also on Redis
    const pages = [];
    for (let start = 0; start < jobs; start += size) pages.push(await queue.getJobs("waiting", { start, end: start + size - 1 }));
    return countIntact(pages.flat());
  },
  activateDelayedJobs: async () => {
    await queue.ready();
    queue._activateDelayed(); // a worker calls this, but would also take jobs
    return (await once(queue, "raised jobs"))[0];
  },
  destroy: async () => void (await queue.destroy()),
});
