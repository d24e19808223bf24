// The list of a run's steps, or of its full trace. A click goes to that point.

import { el, seconds, sentence } from "./parts.js";

/** @import { World } from "./talk.js" */
/** @typedef {{event: number, ns: number, kind: string, who: string, text: string, step?: number}} Row */

/** @type {Record<string, string>} */
const SIGNS = { step: "▸", script: "▸", fault: "⚡", repair: "✓", fate: "=", loss: "⚠", goal: "⚑" };

export class Story {
  /** @param {(row: Row) => void} go */
  constructor(go) {
    this.go = go;
    this.list = el("ol", { class: "story", tabindex: "0", "aria-label": "Events" });
    this.element = el("details", { class: "events", open: true }, el("summary", {}, "Events"), this.list);
    /** @type {Row[]} */
    this.rows = [];
  }

  /**
   * @param {World} world
   * @param {boolean} isTrace Lists the lines of the trace instead of the steps.
   */
  tell(world, isTrace) {
    this.rows = isTrace
      ? world.remarks.map((remark) => ({ ...remark, who: [remark.node === null ? "" : `n${remark.node}`, remark.partition ?? ""].filter(Boolean).join(" ") }))
      : world.steps.map((step, index) => ({ ...step, text: sentence(step.text), who: "", step: index }));
    this.list.replaceChildren(...this.rows.map((row) => el("li", { class: row.kind }, el("button", { type: "button", onclick: () => this.go(row) },
      el("time", {}, seconds(row.ns)), " ", el("span", {}, SIGNS[row.kind] ?? "", " ", row.who ? el("strong", {}, `${row.who} `) : "", row.text)))));
    if (isTrace && world.left_out > 0) this.list.append(el("li", { class: "quiet" }, `${world.left_out} more lines are not listed`));
  }

  /**
   * Marks the current row.
   * @param {number} event
   * @param {number} step
   */
  mark(event, step) {
    const item = this.list.children[this.rows.filter((row) => (row.step === undefined ? row.event <= event : row.step <= step)).length - 1];
    const marked = this.list.querySelector("[aria-current]");
    if (marked === item) return;
    marked?.removeAttribute("aria-current");
    item?.setAttribute("aria-current", "step");
    // Only the list scrolls, not the page.
    if (item instanceof HTMLElement) this.list.scrollTop = item.offsetTop - this.list.clientHeight / 2;
  }
}
