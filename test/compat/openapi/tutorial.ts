// Runs the HTTP steps of docs/getting-started/tutorial.md through the client that TestGeneratedClients generates beside
// a copy of this file. The cluster has none of the tutorial's keys.
import { deleteKey, getKey, listKeys, putKey, transact, watchKeys } from "./hey";
import type { Problem, Revision, Transaction, WatchEvent, WatchKeysData } from "./hey";
import { createClient } from "./hey/client";

declare const process: { argv: string[] };
const client = createClient({ baseUrl: process.argv[2] });

function checkEqual<T>(what: string, got: T, want: T) {
  const [gotText, wantText] = [JSON.stringify(got), JSON.stringify(want)];
  if (gotText !== wantText) throw new Error(`${what}: got ${gotText}, want ${wantText}`);
}

function checkLater(what: string, later: Revision, earlier: Revision) {
  const [laterIndex, laterPosition] = later.split("-").map(Number);
  const [earlierIndex, earlierPosition] = earlier.split("-").map(Number);
  const difference = laterIndex - earlierIndex || laterPosition - earlierPosition;
  checkEqual(`${what}: ${later} is higher than ${earlier}`, difference > 0, true);
}

function revisionOf(stored: { revision?: Revision }): Revision {
  if (stored.revision === undefined) throw new Error("a write has no revision");
  return stored.revision;
}

async function put(key: string, body: string): Promise<Revision> {
  const { data } = await putKey({ client, path: { key }, body, throwOnError: true });
  return revisionOf(data);
}

async function get(key: string): Promise<string> {
  const { data } = await getKey({ client, path: { key }, throwOnError: true });
  if (!(data instanceof Blob)) throw new Error(`${key}: got ${JSON.stringify(data)}, want a Blob`);
  return data.text();
}

async function commit(body: Transaction) {
  const { data } = await transact({ client, body, throwOnError: true });
  return data.results;
}

async function checkRejected(what: string, body: Transaction, want: Pick<Problem, "condition" | "key">) {
  const { error, response } = await transact({ client, body });
  checkEqual(what, [response?.status, error?.code], [412, "condition-failed"]);
  checkEqual(what, { condition: error?.condition, key: error?.key }, want);
}

async function watch(query: WatchKeysData["query"]) {
  const connection = new AbortController();
  const { stream } = await watchKeys({ client, query, signal: connection.signal, sseMaxRetryAttempts: 1 });
  async function next(): Promise<WatchEvent> {
    const { done, value } = await stream.next();
    if (done) throw new Error(`the watch of ${JSON.stringify(query)} has ended`);
    return value;
  }
  async function expect(...events: WatchEvent[]) {
    for (const want of events) checkEqual("event", await next(), want);
  }
  return { next, expect, close: () => connection.abort() };
}

async function putAndGet() {
  const first = await put("greeting", "Hi");
  const second = await put("greeting", "Hello");
  checkEqual("greeting", await get("greeting"), "Hello");
  checkLater("revision", second, first);
}

async function listRange() {
  const prefix = "{alice}:order:";
  await put(prefix + "0010", "honey");
  await put(prefix + "0008", "tea");
  await put(prefix + "0009", "milk");
  async function page(options: { start?: string; reverse?: boolean }) {
    const { data } = await listKeys({ client, query: { prefix, limit: 2, format: "json", ...options }, throwOnError: true });
    return { values: data.records.map((record) => record.value), end: data.end };
  }
  checkEqual("first page", await page({}), { values: ["tea", "milk"], end: false });
  checkEqual("second page", await page({ start: prefix + "0009" }), { values: ["honey"], end: true });
  checkEqual("reverse page", await page({ reverse: true }), { values: ["honey", "milk"], end: false });
}

async function transferOnce() {
  const [alice, bob] = ["{alice}:balance", "{bob}:balance"];
  const transfer = (receipt: string, amount: number): Transaction => ({
    if: [
      { key: receipt, absent: true },
      { key: alice, atLeast: amount },
    ],
    do: [{ add: { key: alice, by: -amount } }, { add: { key: bob, by: amount } }, { put: { key: receipt, value: `${amount} to bob` } }],
  });
  await put(alice, "100");
  const results = await commit(transfer("{alice}:transfer:1", 30));
  checkEqual("sums", results.slice(0, 2), [{ sum: 70 }, { sum: 30 }]);
  await checkRejected("retry", transfer("{alice}:transfer:1", 30), { condition: 1, key: "{alice}:transfer:1" });
  await checkRejected("overdraft", transfer("{alice}:transfer:2", 71), { condition: 2, key: alice });
  checkEqual("balances", [await get(alice), await get(bob)], ["70", "30"]);
}

async function watchConfiguration() {
  const key = "config/currency";
  const first = await put(key, "EUR");
  const events = await watch({ prefix: "config/" });
  await events.expect({ event: "reset" }, { event: "set", key, revision: first, value: "EUR" }, { event: "synced" });
  const second = await put(key, "USD");
  await events.expect({ event: "set", key, revision: second, value: "USD" });
  await deleteKey({ client, path: { key }, throwOnError: true });
  await events.expect({ event: "deleted", key });
  events.close();
}

const lock = "locks/report";

// tryAcquire returns the fencing token, or nothing if the lock is held.
async function tryAcquire(id: string): Promise<Revision | undefined> {
  const { data, error } = await putKey({ client, path: { key: lock }, query: { ttl: "5m" }, headers: { "If-None-Match": "*" }, body: id });
  if (data !== undefined) return revisionOf(data);
  checkEqual("attempt", error?.code, "condition-failed");
  return undefined;
}

function whileHeld(id: string, ...operations: NonNullable<Transaction["do"]>): Transaction {
  return { if: [{ key: lock, value: id }], do: operations };
}

async function acquireFree(id: string): Promise<Revision> {
  const token = await tryAcquire(id);
  if (token === undefined) throw new Error(`${id} did not get the free lock`);
  return token;
}

// watchLock returns a function that waits until the present holder is gone.
async function watchLock(holder: string): Promise<() => Promise<void>> {
  const events = await watch({ key: lock });
  await events.expect({ event: "reset" });
  let event = await events.next();
  checkEqual("holder", event.event === "set" && event.value, holder);
  await events.expect({ event: "synced" });
  return async () => {
    while (event.event === "set") event = await events.next(); // renewals
    checkEqual("release", event, { event: "deleted", key: lock });
    events.close();
  };
}

async function electLeader() {
  const firstToken = await acquireFree("worker-a");
  checkEqual("second candidate", await tryAcquire("worker-b"), undefined);
  const released = await watchLock("worker-a");
  checkEqual("renewal", await commit(whileHeld("worker-a", { expire: { key: lock, ttl: "5m" } })), [{ found: true }]);
  await commit(whileHeld("worker-a", { put: { key: "report", value: "3 orders" } }));
  checkEqual("release", await commit(whileHeld("worker-a", { delete: { key: lock } })), [{ deleted: true }]);
  await released();

  const secondToken = await acquireFree("worker-b");
  checkLater("token after a release", secondToken, firstToken);
  const fenced = { condition: 1, key: lock };
  await checkRejected("stale write", whileHeld("worker-a", { put: { key: "report", value: "stale" } }), fenced);
  await checkRejected("stale renewal", whileHeld("worker-a", { expire: { key: lock, ttl: "5m" } }), fenced);
  await checkRejected("stale release", whileHeld("worker-a", { delete: { key: lock } }), fenced);
  checkEqual("report", await get("report"), "3 orders");

  // The second holder crashes: its last renewal runs out.
  const expired = await watchLock("worker-b");
  await commit(whileHeld("worker-b", { expire: { key: lock, ttl: "50ms" } }));
  await expired();
  const thirdToken = await acquireFree("worker-c");
  checkLater("token after an expiry", thirdToken, secondToken);
}

async function main() {
  for (const step of [putAndGet, listRange, transferOnce, watchConfiguration, electLeader]) {
    await step();
    console.log(step.name);
  }
}

main();
