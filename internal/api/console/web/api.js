// Requests to the node that served the page. Paths are relative, so that a proxy may serve the console below any path.

export const root = new URL('..', import.meta.url).pathname;

export const signIn = 'signin.html';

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
  if (told.code === 'auth' && !location.pathname.endsWith(signIn)) location.assign(new URL(signIn, location.href));
  const problem = new Problem(told.message ?? `The node returned status ${answer.status}.`, told.code, told.outcome);
  problem.answer = answer;
  throw problem;
}

export const askJSON = async (path) => (await ask(path)).json();

// signOut ends the session, and shows the page for signing in.
export async function signOut() {
  await ask('v1/session', { method: 'DELETE' });
  location.assign(new URL(signIn, location.href));
}

export const change = async (step, apply) =>
  (await ask(`v1/cluster/${apply ? 'apply' : 'plan'}`, { method: 'POST', body: JSON.stringify(step) })).json();

// keyPath passes a key as a parameter: browsers remove . and .. from paths, escaped or not.
export const keyPath = (key) => `v1/kv/?${key.query}`;
