// What lives on the console's pages. Without it, everything works by loading the page again.

/** How often a page that shows what changes is fetched again, in milliseconds. */
const AGAIN = 3000;

/**
 * Puts the newest state of this page in the place of what is shown, unless somebody is typing there.
 * @returns {Promise<void>}
 */
async function renew() {
  const shown = document.getElementById("page");
  const typed = document.activeElement;
  const isBusy = typed instanceof HTMLElement && typed.matches("input, textarea, select, summary");
  if (!shown || document.hidden || isBusy || String(getSelection())) return;
  const answer = await fetch(location.href);
  if (!answer.ok || answer.redirected) return;
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html").getElementById("page");
  if (!fresh) return;
  // What somebody has unfolded stays so.
  const open = [...shown.querySelectorAll("details")].map((part) => part.open);
  fresh.querySelectorAll("details").forEach((part, place) => { part.open = open[place] ?? part.open; });
  shown.replaceChildren(...fresh.childNodes);
}

/** @returns {boolean} */
const lives = () => document.querySelector("#page[data-live], [data-again]") !== null;

if (lives()) {
  setInterval(() => { renew().catch(() => { /* The broker may be away: it is asked again. */ }); }, AGAIN);
}
