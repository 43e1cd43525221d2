// What the Node programs share. search_test.go counts their rounds, and closes the standard input to end them.
import { createHash } from "node:crypto";

export const url = process.env.KATAKV_URL;
export const dims = 256;

// embed counts words in hashed buckets, so texts are close if they share words.
function embed(text) {
  const vector = new Array(dims).fill(0);
  for (const word of text.toLowerCase().match(/\w+/g)) vector[createHash("sha256").update(word).digest()[0]]++;
  return vector;
}

export const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };

export async function repeat(round) {
  let open = true;
  process.stdin.on("end", () => (open = false)).resume();
  for (let n = 0; open; n++) {
    await round(n);
    console.log("round done");
  }
  process.exit(0);
}
