// What the programs for Node.js share. See backlogs_test.go for what a program does.
export const { host, port, queue: name, operation, jobs } = JSON.parse(process.argv[2]);
export const connection = { host, port };

// countIntact counts the different jobs that have their data.
export const countIntact = (list) => new Set(list.filter((job) => job.data.to === "alice@example.com").map((job) => job.id)).size;

export async function operate(operations) {
  const result = await operations[operation]();
  process.stdout.write(typeof result === "number" ? String(result) : "", () => process.exit(0));
}
