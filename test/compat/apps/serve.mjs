// Lets process_test.go call the functions of an application: how to connect is the program's argument, calls come and answers go as lines of JSON,
// with bytes in base64.
import { createInterface } from "node:readline";

export const setup = JSON.parse(process.argv[2]);
export const sentinels = setup.sentinel && setup.nodes.map((node) => ({ host: node.split(":")[0], port: Number(node.split(":")[1]) }));

const encode = (reply) =>
  Buffer.isBuffer(reply) ? reply.toString("base64") : Array.isArray(reply) ? reply.map(encode) : (reply ?? null);

export async function serve(app) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...args] = JSON.parse(line).map((arg, i) => (i > 0 && typeof arg === "string" ? Buffer.from(arg, "base64") : arg));
    try {
      console.log(JSON.stringify({ reply: encode(await app[name](...args)) }));
    } catch (error) {
      console.log(JSON.stringify({ error: error.message }));
    }
  }
}
