// Requests to the node that served the page. Paths are relative, so that a proxy may serve the console below any path.

export const root = new URL('..', import.meta.url).pathname;

export const signInPage = 'signin.html';

// signIn goes to the page for signing in, which returns to the present fragment. A listener may keep the page instead.
export function signIn() {
  const leaves = document.dispatchEvent(new Event('signed-out', { cancelable: true }));
  if (leaves) location.assign(signInPage + location.hash);
}

// mark tells the node to answer without the challenge that opens the browser's own password dialog.
export const mark = 'console';

let clockOffset = 0;

// now returns the time by the node's clock, so that ages and TTLs do not depend on the browser's.
export const now = () => Date.now() + clockOffset;

// Problem is an error answer of the node.
export class Problem extends Error {
  constructor(message, code, outcome) {
    super(message);
    this.code = code;
    this.outcome = outcome;
  }
}

// ask sends a request and returns the answer, or throws a Problem.
export async function ask(path, options = {}) {
  let answer;
  try {
    const headers = { ...options.headers, 'X-Requested-With': mark };
    answer = await fetch(root + path, { cache: 'no-store', ...options, headers });
  } catch {
    throw new Problem('The node is unreachable.', 'silent', (options.method ?? 'GET') === 'GET' ? 'not-applied' : 'unknown');
  }
  const offset = Date.parse(answer.headers.get('Date')) - Date.now();
  clockOffset = Math.abs(offset) > 3000 ? offset : 0; // the header has whole seconds
  if (answer.ok) return answer;
  const told = await answer.json().catch(() => ({}));
  if (told.code === 'auth' && !location.pathname.endsWith(signInPage)) {
    signIn();
    told.message = 'You are not signed in.';
  }
  const problem = new Problem(told.message ?? `The node returned status ${answer.status}.`, told.code, told.outcome);
  problem.answer = answer;
  throw problem;
}

export const askJSON = async (path) => (await ask(path)).json();

// signOut ends the session, and shows the page for signing in.
export async function signOut() {
  await ask('v1/session', { method: 'DELETE' });
  if (location.pathname.endsWith(signInPage)) location.reload();
  else location.assign(signInPage);
}

export const change = async (step, apply) =>
  (await ask(`v1/cluster/${apply ? 'apply' : 'plan'}`, { method: 'POST', body: JSON.stringify(step) })).json();

// keyPath passes a key as a parameter: browsers remove . and .. from paths, escaped or not.
export const keyPath = (key) => `v1/kv/?${key.query}`;

// binary returns an argument of a command, for any bytes.
export function binary(bytes) {
  let text = '';
  for (const byte of bytes) text += String.fromCharCode(byte);
  return { base64: btoa(text) };
}

// repliesOf returns the replies in the answer to a transaction, or throws the first error among them.
export async function repliesOf(answer) {
  const { results } = await answer.json();
  const { error } = results.find((result) => result.error) ?? {};
  if (error) throw new Problem(error.message, error.code, error.outcome);
  return results.map((result) => result.reply);
}

// run executes commands on keys in one transaction, and returns their replies.
export async function run(database, ...commands) {
  const body = JSON.stringify({ do: commands.map((command) => ({ run: command })) });
  return repliesOf(await ask(`v1/kv?database=${database}`, { method: 'POST', body }));
}
