// The presentation mode, and the captions that both modes show.

import { drawVerdict } from "./outcome.js";
import { el, sentence } from "./parts.js";

/** @import { Step, World } from "./talk.js" */
/**
 * @typedef {{world: number, step: number, ns: number}} Stop
 * @typedef {{language: string, text: string, captions: Record<string, string>}} Wording The description, and the translated captions by script line.
 */

/** The smallest scale of a picture or caption, and the factor of one attempt to make it fit. */
const [SCALE_MIN, SHRINK] = [0.3, 0.95];

export const isPresenting = () => document.body.classList.contains("presenting");

/**
 * Switches the mode, and records it in the address.
 * @param {boolean} isOn
 */
export function setPresenting(isOn) {
  document.body.classList.toggle("presenting", isOn);
  const rest = new URLSearchParams(location.search);
  rest.delete("present");
  const query = [isOn ? "present" : "", rest.toString()].filter(Boolean).join("&");
  history.replaceState(history.state, "", `${location.pathname}${query ? `?${query}` : ""}${location.hash}`);
  if (!isOn && document.fullscreenElement) toggleFullScreen();
}

export function toggleFullScreen() {
  const change = document.fullscreenElement ? document.exitFullscreen() : document.documentElement.requestFullscreen();
  change.catch(() => { /* The browser may refuse; the presentation also works in a window. */ });
}

/**
 * The steps of all branches in the order of time. Steps that both share are listed once.
 * @param {World[]} worlds
 * @returns {Stop[]}
 */
export function stopsOf(worlds) {
  const isShared = (/** @type {Step} */ { ns, text }) => worlds[0].steps.some((step) => step.ns === ns && step.text === text);
  const stops = worlds.flatMap(({ steps }, world) => steps.flatMap((step, index) => (world > 0 && isShared(step) ? [] : [{ world, step: index, ns: step.ns }])));
  return stops.sort((one, next) => one.ns - next.ns);
}

/**
 * The caption of a step, with the author's comment or translation for its line of the script.
 * @param {World} world
 * @param {Step | undefined} step
 * @param {Wording} wording
 * @returns {HTMLElement[]}
 */
export function drawCaption(world, step, { language, text, captions }) {
  if (!step) return [el("p", { class: "main" }, "The cluster is starting")];
  if (step.kind === "end" && isPresenting()) return [drawVerdict(world, "")];
  const own = sentence(step.text);
  // After a manual action, the author's words may no longer be true.
  const line = world.strikes.some(([event]) => event <= step.event) ? null : step.line;
  const translated = line && Object.hasOwn(captions, line.text) ? captions[line.text] : "";
  if (translated) return [el("p", { class: "main", lang: language }, translated), el("p", { class: "aside" }, own)];
  if (step.kind === "start" && isPresenting()) return [el("p", { class: "intro", lang: language }, el("strong", { lang: "en" }, `${own}. `), text)];
  const comment = line?.comment ?? "";
  if (step.kind === "script" && comment) return [el("p", { class: "main" }, sentence(comment)), el("p", { class: "aside" }, el("code", {}, step.text))];
  const reason = step.kind === "loss" && world.verdict.kind === "allowed" ? world.verdict.detail.split(/(?<=\.) /)[0] : "";
  return [el("p", { class: "main" }, own), el("p", { class: "aside" }, reason || sentence(comment))];
}

/**
 * Reduces the font size of an element until its content fits. Everything in it is measured in em.
 * @param {HTMLElement} element
 * @param {boolean} isReset Starts from the full size. Otherwise it never grows, so that the picture does not jump between steps.
 */
export function fit(element, isReset) {
  let scale = isReset || !isPresenting() ? 1 : Number(element.style.getPropertyValue("--scale") || 1);
  element.style.setProperty("--scale", String(scale));
  const overflows = (/** @type {Element} */ part) => part.scrollHeight > part.clientHeight + 1 || part.scrollWidth > part.clientWidth + 1;
  // The lines are drawn afterwards, and must not count.
  element.classList.add("measuring");
  while (isPresenting() && scale > SCALE_MIN && overflows(element)) {
    scale *= SHRINK;
    element.style.setProperty("--scale", String(scale));
  }
  element.classList.remove("measuring");
}
