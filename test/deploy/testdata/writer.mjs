// ../writer with ioredis: writer.mjs plain|cluster|sentinel HOST:PORT PREFIX PASSWORD
import { setTimeout } from "node:timers/promises";
import Redis from "ioredis";

const [mode, address, prefix, password] = process.argv.slice(2);
const [host, port] = address.split(":");
const server = { host, port: Number(port) };
const client = {
  plain: () => new Redis({ ...server, password }),
  cluster: () => new Redis.Cluster([server], { redisOptions: { password } }),
  sentinel: () => new Redis({ sentinels: [server], name: "mymaster", password, sentinelPassword: password }),
}[mode]();
client.on("error", () => {}); // requests report their own
process.stdin.on("end", () => process.exit()).resume();

for (let i = 0; ; i++) {
  await setTimeout(25);
  const key = `${prefix}:${i}`;
  const start = performance.now();
  const result = await client.set(key, key).then(() => "ok", (error) => JSON.stringify(error.message));
  console.log(key, Math.round(performance.now() - start), result);
}
