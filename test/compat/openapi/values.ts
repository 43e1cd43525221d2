// Stores values through the clients that TestGeneratedClients generates beside a copy of this file.
import createFetchClient from "openapi-fetch";
import { getKey, putKey } from "./hey";
import { createClient } from "./hey/client";
import type { paths } from "./schema";

declare const process: { argv: string[] };
const baseUrl = process.argv[2];

const everyByte = Uint8Array.from({ length: 256 }, (_, i) => i);
const values: Record<string, string | Blob | ArrayBuffer | Uint8Array<ArrayBuffer>> = {
  text: "hello",
  quoted: '"hello"',
  braces: "{}",
  blob: new Blob([everyByte], { type: "image/png" }),
  buffer: everyByte.buffer,
  array: everyByte,
};

function check(holds: boolean, failure: string) {
  if (!holds) throw new Error(failure);
}

async function checkBytes(key: string, got: unknown, sent: BlobPart) {
  const bytes = async (part: BlobPart) => new Uint8Array(await new Blob([part]).arrayBuffer()).join();
  check(got instanceof Blob, `${key}: got ${JSON.stringify(got)}, want a Blob`);
  const blob = got as Blob;
  check((await bytes(blob)) === (await bytes(sent)), `${key}: got ${await blob.text()}`);
}

async function heyAPI() {
  const client = createClient({ baseUrl, throwOnError: true });
  for (const [name, body] of Object.entries({ ...values, empty: "" })) {
    const path = { key: `hey-api:${name}` };
    await putKey({ client, path, body });
    const { data } = await getKey({ client, path });
    await checkBytes(path.key, data, body);
  }
}

async function openAPIFetch() {
  const client = createFetchClient<paths>({ baseUrl });
  for (const [name, body] of Object.entries(values)) {
    const params = { path: { key: `openapi-fetch:${name}` } };

    // This client applies JSON.stringify to every body, whatever the description says.
    const refused = await client.PUT("/v1/kv/{key}", { params, body });
    check(refused.error?.message.includes("bodySerializer") === true, `${name}: status ${refused.response.status}`);
    const absent = await client.GET("/v1/kv/{key}", { params, parseAs: "blob" });
    check(absent.response.status === 404, `${name}: a refused value was stored`);

    await client.PUT("/v1/kv/{key}", {
      params,
      body,
      bodySerializer: (raw) => raw,
      headers: { "Content-Type": "application/octet-stream" },
    });
    const { data } = await client.GET("/v1/kv/{key}", { params, parseAs: "blob" });
    await checkBytes(params.path.key, data, body);
  }
}

heyAPI().then(openAPIFetch);
