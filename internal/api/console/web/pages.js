// Navigation. The URL's fragment names the page and its parameters: #/keys?database=2&key=user:1.

const pages = ['overview', 'activity', 'keys', 'indexes'];

export const currentPage = () => pages.find((page) => location.hash.split('?')[0] === `#/${page}`) ?? pages[0];

export const parameters = () => new URLSearchParams(location.hash.replace(/^[^?]*/, ''));

// onNavigation calls listener once all modules are loaded, and whenever the fragment changes.
export function onNavigation(listener) {
  addEventListener('DOMContentLoaded', listener);
  addEventListener('hashchange', listener);
}

// poll calls load at intervals while one of the given pages is visible. It returns a function that refreshes at once.
// Calls of load never overlap.
export function poll(on, intervalMs, load) {
  let timer = 0;
  let running = false;
  let again = false;
  async function refresh() {
    clearTimeout(timer);
    again = running;
    if (running || document.hidden || !on.includes(currentPage())) return;
    running = true;
    try {
      await load();
    } finally {
      running = false;
      timer = setTimeout(refresh, again ? 0 : intervalMs);
    }
  }
  onNavigation(refresh);
  document.addEventListener('visibilitychange', refresh);
  return refresh;
}

onNavigation(() => {
  for (const page of pages) {
    const shown = page === currentPage();
    document.getElementById(page).hidden = !shown;
    document.querySelector(`nav a[href$=${page}]`).ariaCurrent = shown ? 'page' : null;
  }
});
