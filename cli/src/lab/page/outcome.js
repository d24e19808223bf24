// The verdict of a run, and the first difference between two branches.

import { el, seconds } from "./parts.js";

/** @import { Difference, State, World } from "./talk.js" */

export const BRANCHES = ["Original run", "Branch"];
/** The sign and the label of each verdict: colour alone does not tell them apart. */
const VERDICTS = {
  safe: ["✓", "No data loss"], allowed: ["⚠", "Data lost, as the settings allow"], violation: ["✕", "Guarantee violated"], stopped: ["■", "Script stopped"],
};

/**
 * @param {World} world
 * @param {string} prefix
 * @param {...(Node | string)} buttons
 */
export function drawVerdict({ verdict: { kind, headline, detail } }, prefix, ...buttons) {
  const [sign, label] = VERDICTS[kind];
  const text = kind === "violation" ? detail : `${headline} ${detail}`;
  return el("p", { class: `outcome ${kind}` }, el("strong", {}, `${sign} ${prefix}${label}. `), el("span", {}, text.trim()), " ", ...buttons);
}

/**
 * Whether the picture has shown what the verdict says: the run has ended, or all its allowed losses have happened.
 * @param {World} world
 * @param {State} state
 */
export function hasShownOutcome({ verdict, steps }, state) {
  const lost = state.partitions.flatMap((partition) => partition.lost);
  return state.event >= steps[steps.length - 1].event || (verdict.kind === "allowed" && lost.length > 0 && verdict.lost.every((name) => lost.includes(name)));
}

/**
 * @param {Difference | null} found
 * @param {(ns: number) => void} go
 * @returns {HTMLElement[]}
 */
export function drawDifference(found, go) {
  if (!found) return [el("p", {}, "No visible difference between the two runs.")];
  const first = found.first.map((remark, world) => {
    if (!remark) return el("li", {}, `${BRANCHES[world]}: nothing more happens`);
    const text = [remark.node === null ? "" : `n${remark.node}`, remark.partition ?? "", remark.text].filter(Boolean).join(" ");
    return el("li", {}, `${BRANCHES[world]}: `, el("button", { type: "button", class: "plain", onclick: () => go(remark.ns) }, `${seconds(remark.ns)} ${text}`));
  });
  const rows = found.endings.map(([record, here, there]) =>
    el("tr", {}, el("th", { scope: "row" }, record), el("td", {}, here ?? "not sent"), el("td", {}, there ?? "not sent")));
  const head = ["Record", ...BRANCHES].map((text) => el("th", { scope: "col" }, text));
  const table = el("div", { class: "wide", tabindex: "0" }, el("table", {}, el("thead", {}, el("tr", {}, ...head)), el("tbody", {}, ...rows)));
  return [el("h2", {}, "First difference"), el("ul", {}, ...first), ...(rows.length > 0 ? [table] : [])];
}
