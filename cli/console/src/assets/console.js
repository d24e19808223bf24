// Live pages, panels and keyboard shortcuts. Without this script, every page works by loading it again.

/** The pause between two refreshes, in milliseconds. The next request waits for the last one. */
const PAUSE = 2500;

/**
 * Changes an element into a newer version of it. Focus, scroll positions and what the visitor has opened or typed stay.
 * @param {Element} shown
 * @param {Element} fresh
 */
function update(shown, fresh) {
  if (shown.matches("[data-keep], input:not([type=hidden]), select, textarea")) return;
  for (const name of new Set([...shown.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    if (name === "open" || value === shown.getAttribute(name)) continue;
    if (value === null) shown.removeAttribute(name); else shown.setAttribute(name, value);
  }
  const ids = new Set([...fresh.children].map((child) => child.id));
  for (const child of [...shown.children]) if (child.id && !ids.has(child.id)) child.remove();
  const named = new Map([...shown.children].filter((child) => child.id).map((child) => [child.id, child]));
  let next = shown.firstChild;
  for (const child of [...fresh.childNodes]) {
    const id = child instanceof Element ? child.id : "";
    const isAlike = next?.nodeName === child.nodeName && !(next instanceof Element && (next.id || next.hasAttribute("data-keep")));
    const old = id ? named.get(id) : isAlike ? next : null;
    if (old && old === next) next = old.nextSibling; else shown.insertBefore(old ?? child, next);
    if (old instanceof Element && child instanceof Element) update(old, child);
    else if (old && old.nodeValue !== child.nodeValue) old.nodeValue = child.nodeValue;
  }
  while (next) {
    const after = next.nextSibling;
    next.remove();
    next = after;
  }
}

/** Whether a refresh would disturb: text is selected, or a record of a live tail is being read. */
function isReading() {
  const isSelected = String(getSelection()) !== "" && !document.activeElement?.matches("input, textarea");
  return isSelected || document.querySelector(".record[open], .record > summary:focus-visible") !== null;
}

/** @param {Element} page */
async function refresh(page) {
  const response = await fetch(location.href, { headers: { "klamm-refresh": "1" } });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html");
  const content = fresh.getElementById("page");
  // A page without navigation is the login.
  if (response.ok && fresh.body.classList.contains("bare")) return location.reload();
  if (!response.ok || !content) throw new Error(`status ${response.status}`);
  if (!isReading()) update(page, content);
}

async function stayLive() {
  const stale = document.getElementById("stale");
  for (let page; (page = document.querySelector("#page[data-live]"));) {
    await new Promise((resume) => setTimeout(resume, PAUSE));
    if (document.hidden || isReading()) continue;
    const isCurrent = await refresh(page).then(() => true, () => false);
    if (stale) stale.hidden = isCurrent || page.querySelector(".body > .failed:only-child") !== null;
  }
}

/** Opens what the fragment of the URL names. */
function reveal() {
  const target = document.getElementById(location.hash.slice(1));
  if (target instanceof HTMLDetailsElement) {
    target.open = true;
    target.querySelector("summary")?.focus();
  } else if (target?.matches(".panel")) {
    target.classList.add("open");
    focus(target.querySelector("input:not([type=hidden]), textarea, select, button"));
  }
}

/** @param {Element | null | undefined} element */
function focus(element) {
  if (element instanceof HTMLElement) element.focus();
}

/** @param {Element | null} panel */
function close(panel) {
  if (!panel) return;
  panel.classList.remove("open");
  location.replace("#main");
  focus(document.querySelector(`a[href="#${panel.id}"]`));
}

/** Moves the focus to another row. @param {number} step */
function move(step) {
  const rows = [...document.querySelectorAll("main :is(tbody td:first-child > a, .list > details > summary)")];
  const current = rows.findIndex((row) => row.closest("tr, details")?.contains(document.activeElement));
  focus(rows[current < 0 ? 0 : current + step]);
}

addEventListener("keydown", (event) => {
  if (!(event.target instanceof Element) || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === "Escape") return close(event.target.closest(".panel"));
  if (event.target.matches("input, textarea, select, [contenteditable]")) return;
  if (event.key === "/") focus(document.getElementById("find"));
  else if (event.key === "f") focus(document.querySelector(".filter input"));
  else if (event.key === "j" || event.key === "k") move(event.key === "j" ? 1 : -1);
  else return;
  event.preventDefault();
});

addEventListener("click", (event) => {
  if (!(event.target instanceof Element)) return;
  if (event.target.matches("[data-back]")) history.back();
  if (event.target.matches(".panel .close")) {
    event.preventDefault();
    close(event.target.closest(".panel"));
  }
});

addEventListener("hashchange", reveal);
if (document.referrer.startsWith(`${location.origin}/records`)) document.querySelector("[data-back]")?.removeAttribute("hidden");
reveal();
stayLive();

export {};
