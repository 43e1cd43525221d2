// Subscribes to shard channels with node-redis. For each line of input it publishes that line to all of them through a
// plain port, until each has delivered it or 30 s have passed. It then prints how many channels are silent.
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import { createClient, createCluster } from "@redis/client";

const [clusterPort, plainPort] = process.argv.slice(2);
const channels = Array.from({ length: 40 }, (_, i) => `channel-${i}`);
const report = (error) => console.error(error.message);
// Without the refresh after reconnects, only SUNSUBSCRIBE makes the client look for the new owner of a channel.
const cluster = createCluster({ rootNodes: [{ url: `redis://${clusterPort}` }], topologyRefreshOnReconnectionAttemptStrategy: false });
const publisher = createClient({ url: `redis://${plainPort}` });
await cluster.on("error", report).connect();
await publisher.on("error", report).connect();

const latest = new Map();
for (const channel of channels) await cluster.sSubscribe(channel, (message) => latest.set(channel, message));

for await (const line of createInterface({ input: process.stdin })) {
  const silent = () => channels.filter((channel) => latest.get(channel) !== line);
  for (const deadline = Date.now() + 30_000; silent().length > 0 && Date.now() < deadline; await setTimeout(20)) {
    await Promise.all(silent().map((channel) => publisher.sPublish(channel, line)));
  }
  console.log(silent().length);
}
process.exit(0);
