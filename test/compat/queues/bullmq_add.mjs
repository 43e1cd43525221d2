// Adds BullMQ jobs one at a time, and prints the jobs per second after the warm-up.
import { Queue } from "bullmq";

const [url, name, warmUp, jobs] = process.argv.slice(2);
const { hostname: host, port } = new URL(url);
const queue = new Queue(name, { connection: { host, port: Number(port) } });

async function add(count) {
  const began = performance.now();
  for (let i = 0; i < count; i++) await queue.add("send", { to: "alice@example.com" });
  return (1000 * count) / (performance.now() - began);
}

await add(Number(warmUp));
console.log(String(await add(Number(jobs))));
await queue.close();
