// The SQL editor: highlighting, running statements, and live results. The console has escaped all text in the HTML of its events.

/** @typedef {{result?: string, error?: string, line?: number, column?: number, columns?: string, rows?: string[], count?: number,
 *   newestFirst?: boolean, key?: number[], end?: string}} Update */

const ROWS_MAX = 500;
/** Longer text is not highlighted. */
const HIGHLIGHTED_MAX = 50_000;
const DRAFT = "klamm-sql";
const KEYWORDS = `ADVANCE ALTER AND AS ASSERT BETWEEN BY CASE CAST CHANGES CONNECTORS? CREATE DEFINE DELETE DESCRIBE DROP ELSE EMIT END EXISTS
  EXPLAIN EXTENDED FALSE FINAL FROM FULL GRACE GROUP HAVING HOPPING IF IN INNER INSERT INTO IS JOIN KEY LEFT LIKE LIMIT NOT NULL ON OR ORDER OUTER
  PARTITION PAUSE PERIOD PRIMARY PRINT QUERIES REPLACE RESUME RIGHT SELECT SESSION SET SHOW SINK SIZE SOURCE STREAMS? TABLES? TERMINATE THEN
  TOPICS? TRUE TUMBLING VALUES WHEN WHERE WINDOW WITH WITHIN`.split(/\s+/).join("|");
const TOKENS = new RegExp(String.raw`(--.*|/\*[^]*?(?:\*/|$))|('[^']*'?|\b\d+(?:\.\d+)?\b)|\b(${KEYWORDS})\b|\x60[^\x60]*\x60?|"[^"]*"?`, "gi");

/** @template {Element} T @param {string} selector @param {new () => T} type @returns {T} */
function find(selector, type) {
  const element = document.querySelector(selector);
  if (element instanceof type) return element;
  throw new Error(`the page has no ${selector}`);
}

const form = find("#editor", HTMLFormElement);
const editor = find(".editor textarea", HTMLTextAreaElement);
const backdrop = find(".editor pre", HTMLElement);
const stop = find("#stop", HTMLButtonElement);
const results = find("#results", HTMLElement);
const progress = find("#progress", HTMLElement);
let running = new AbortController();
/** The columns by which a row replaces an earlier one. @type {number[]} */
let keyColumns = [];

/** Draws the text behind the text area, whose own text is transparent. */
function highlight() {
  const text = editor.value;
  const parts = document.createDocumentFragment();
  let end = 0;
  for (const match of text.length > HIGHLIGHTED_MAX ? [] : text.matchAll(TOKENS)) {
    const token = document.createElement("span");
    token.className = match[1] ? "comment" : match[2] ? "literal" : match[3] ? "keyword" : "";
    token.textContent = match[0];
    parts.append(text.slice(end, match.index), token);
    end = (match.index ?? 0) + match[0].length;
  }
  backdrop.replaceChildren(parts, `${text.slice(end)}\n`);
  backdrop.scrollTop = editor.scrollTop;
}

/** The selection at its line and column, or else everything. */
function statements() {
  const { value, selectionStart: start, selectionEnd: end } = editor;
  return start === end ? value : value.slice(0, start).replace(/[^\n]/gu, " ") + value.slice(start, end);
}

/** Puts the cursor at a position, which counts code points from 1. @param {number} line @param {number} column */
function point(line, column) {
  const lines = editor.value.split("\n");
  const before = [...lines.slice(0, line - 1), [...(lines[line - 1] ?? "")].slice(0, column - 1).join("")].join("\n");
  editor.setSelectionRange(before.length, before.length);
  editor.focus();
}

/** The table of the running query. */
function table() {
  if (!document.getElementById("rows")) {
    const html = '<div class="table rows-of-query" tabindex="0" role="group" aria-label="Rows"><table id="rows"><thead></thead><tbody></tbody></table></div>';
    results.insertAdjacentHTML("beforeend", html);
  }
  return find("#rows", HTMLTableElement);
}

/** @param {Update} update */
function show({ result, error, line, column, columns, rows, newestFirst, key }) {
  if (columns) keyColumns = key ?? [];
  results.insertAdjacentHTML("beforeend", result ?? error ?? "");
  if (line && column) point(line, column);
  if (columns) table().createTHead().innerHTML = columns;
  if (!rows) return;
  const body = table().tBodies[0];
  body.insertAdjacentHTML(newestFirst ? "afterbegin" : "beforeend", (newestFirst ? rows.reverse() : rows).join(""));
  showTimes(body);
  if (keyColumns.length) updateInPlace(body);
  for (const row of [...body.rows].slice(ROWS_MAX)) row.remove();
}

/** @param {HTMLTableSectionElement} body */
function showTimes(body) {
  const headings = [...table().querySelectorAll("th")].filter((cell) => /^(WINDOWSTART|WINDOWEND|ROWTIME) BIGINT/.test(cell.textContent ?? ""));
  for (const cell of headings.flatMap(({ cellIndex }) => [...body.rows].map((row) => row.cells[cellIndex]))) {
    if (!/^\d{1,14}$/.test(cell?.textContent ?? "")) continue;
    cell.title = cell.textContent ?? "";
    cell.textContent = new Date(Number(cell.title)).toISOString().replace(".000", "");
  }
}

/** Moves the newest row of each key to the place of its oldest. @param {HTMLTableSectionElement} body */
function updateInPlace(body) {
  /** @type {Map<string, Element>} */
  const shown = new Map();
  for (const row of [...body.rows].reverse()) {
    const key = keyColumns.map((column) => row.cells[column]?.outerHTML).join();
    shown.get(key)?.replaceWith(row);
    shown.set(key, row);
  }
}

/** The events of a response. @param {Response} response @returns {AsyncGenerator<Update>} */
async function* updates(response) {
  if (response.redirected) throw new Error("your session has ended; reload the page");
  if ((!response.ok && response.status !== 422) || !response.body) throw new Error(await response.text());
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", part; !(part = await reader.read()).done;) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (line) yield JSON.parse(line);
    // Input and painting get their turn. Meanwhile the console drops old rows.
    await new Promise((resume) => setTimeout(resume));
  }
}

async function run() {
  running.abort();
  const own = running = new AbortController();
  const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
  body.set("statements", statements());
  let [summary, end] = ["", "Completed."];
  results.replaceChildren();
  progress.textContent = "Running…";
  progress.ariaBusy = "true";
  stop.disabled = false;
  try {
    for await (const update of updates(await fetch("/sql/run", { method: "POST", body, signal: own.signal }))) {
      own.signal.throwIfAborted();
      show(update);
      if (update.columns) summary = "0 rows. ";
      if (update.count) summary = `${update.count.toLocaleString("en")} ${update.count === 1 ? "row" : "rows"}${order(update)}. `;
      end = update.error ? "Failed." : update.end ?? end;
      progress.textContent = `${summary}Running…`;
    }
  } catch (error) {
    const stopped = summary ? "Stopped." : "Stopped waiting. Statements that were sent still run to their end.";
    end = own.signal.aborted ? stopped : `Failed: ${error instanceof Error ? error.message : error}`;
  }
  if (own !== running) return;
  progress.textContent = summary + end;
  progress.ariaBusy = "false";
  if (document.activeElement === stop) editor.focus();
  stop.disabled = true;
  await listSources().catch(() => {});
}

/** @param {Update} update */
function order({ newestFirst, count = 0 }) {
  if (!newestFirst) return "";
  if (keyColumns.length) return " received; the latest of each key is shown";
  return count > ROWS_MAX ? `, of which up to ${ROWS_MAX} recent ones are shown, newest first` : ", newest first";
}

/** Statements may have created or dropped streams and tables. */
async function listSources() {
  const response = await fetch("/sql", { headers: { "klamm-refresh": "1" } });
  const fresh = new DOMParser().parseFromString(await response.text(), "text/html").getElementById("sources");
  if (fresh) document.getElementById("sources")?.replaceChildren(...fresh.childNodes);
}

form.addEventListener("submit", (event) => {
  event.preventDefault();
  run();
});
form.addEventListener("keydown", (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) form.requestSubmit();
  if (event.key === "Escape") running.abort();
});
stop.addEventListener("click", () => running.abort());
addEventListener("pagehide", () => running.abort());
editor.addEventListener("scroll", () => { backdrop.scrollTop = editor.scrollTop; });
editor.addEventListener("input", () => {
  highlight();
  sessionStorage.setItem(DRAFT, JSON.stringify([owner(), editor.value]));
});

/** A draft belongs to one login, because it can contain passwords. */
function owner() {
  return find("#editor [name=token]", HTMLInputElement).value;
}

const [author, draft] = JSON.parse(sessionStorage.getItem(DRAFT) ?? "[]");
if (author !== owner()) sessionStorage.removeItem(DRAFT); else editor.value ||= draft;
editor.classList.add("highlighted");
highlight();

export {};
