// What the programs for node share: where the store is, telling software_test.go what has happened, and working until it closes the standard input.
export const { host, port, database } = JSON.parse(process.argv[2]);
export const url = `redis://${host}:${port}/${database}`;

let open = true;
process.stdin.on("end", () => (open = false)).resume();

export const tell = (event, id, requested) => console.log(JSON.stringify({ event, id: String(id), requested }));
export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// whileOpen calls work with 1, 2, 3 and so on, a little apart, and returns how many there were.
export async function whileOpen(work, ms = 20) {
  let count = 0;
  for (; open; await pause(ms)) await work(++count);
  return count;
}

// persist repeats what may be repeated until it succeeds.
export async function persist(work) {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      tell("error", error.message);
      await pause(50);
    }
  }
}
