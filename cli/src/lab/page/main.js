// The page: the run that is open, the position in it, and the user's actions. The address holds all of them after its `#`.

import { dialog, offerActions } from "./actions.js";
import { Exercise } from "./exercise.js";
import { language, offerLanguages, showHeading } from "./language.js";
import { BRANCHES, drawDifference, drawVerdict, hasShownOutcome } from "./outcome.js";
import { byId, el, fill, seconds } from "./parts.js";
import { Picture } from "./picture.js";
import { Player } from "./player.js";
import { drawCaption, fit, isPresenting, setPresenting, stopsOf, toggleFullScreen } from "./present.js";
import { Story } from "./story.js";
import { ask } from "./talk.js";

/** @import { Everything, List, Present, State } from "./talk.js" */
/** @import { Translations } from "./language.js" */
/** @import { Stop, Wording } from "./present.js" */

/** When the page plays forward to a task's goal: the milliseconds for each step, and the most steps that it shows. */
const [TOUR_MS, TOUR_STEPS_MAX] = [800, 12];

const [subject, flaw] = [byId("subject", HTMLSelectElement), byId("flaw", HTMLSelectElement)];
const [seed, scrubber, speed] = [byId("seed", HTMLInputElement), byId("scrubber", HTMLInputElement), byId("speed", HTMLInputElement)];
const [whole, trace, play] = [byId("whole", HTMLInputElement), byId("trace", HTMLInputElement), byId("play", HTMLButtonElement)];
const [worlds, verdict, difference] = ["worlds", "verdict", "difference"].map((id) => byId(id, HTMLDivElement));
const [notice, said] = [byId("notice", HTMLParagraphElement), byId("said", HTMLParagraphElement)];

/** @type {Everything | null} */
let all = null;
/** @type {State[]} */
let states = [];
/** @type {{picture: Picture, story: Story, clock: HTMLElement, caption: HTMLElement}[]} */
let shown = [];
let link = "";
/** @type {Stop[]} */
let stops = [];
/** The index of the current stop, and whether the position is exactly there or somewhere after it. */
let [cursor, isAtStop] = [-1, false];
/** @type {Wording} */
let wording = { language: "en", text: "", captions: {} };
/** @type {Translations} */
let translations = { languages: [], language: "en", scenarios: {} };
/** The timer that plays forward to a task's goal. */
let tour = 0;
/** @type {Exercise | null} */
let exercise = null;

const player = new Player(
  (next) => show(next),
  (times) => times.forEach((ns, world) => shown[world]?.picture.wires.moveTo(ns)),
  (error) => {
    play.textContent = "▶ Play";
    if (error) fail(error);
    // The server is ahead by the states that were prefetched.
    else go({ event: states[0].event });
  },
);

/** Stops everything that moves by itself. */
function pause() {
  clearTimeout(tour);
  tour = 0;
  player.pause();
}

/** @param {unknown} error */
function fail(error) {
  notice.textContent = error instanceof Error ? error.message : String(error);
  notice.hidden = false;
}

/**
 * Sends requests one after the other, and shows their errors.
 * @template T
 * @param {Record<string, unknown>} message
 * @param {(answer: T) => void} then
 */
function request(message, then) {
  last = last.then(async () => {
    document.body.setAttribute("aria-busy", "true");
    try {
      const answer = /** @type {T} */ (await ask({ ...message, whole: whole.checked, language }));
      then(answer);
    } catch (error) {
      fail(error);
    } finally {
      document.body.removeAttribute("aria-busy");
    }
  });
  notice.hidden = true;
}
/** @type {Promise<void>} */
let last = Promise.resolve();

/**
 * @param {Record<string, unknown>} place
 * @param {Stop} [stop] The step that this place is.
 * @param {() => void} [then]
 */
const go = (place, stop, then) => request({ do: "go", ...place }, (/** @type {Present} */ answer) => {
  show(answer.states, stop);
  keepLink(answer.link, false);
  said.textContent = `${seconds(states[0].ns)}. ${shown[stop?.world ?? 0].caption.innerText}`;
  then?.();
});

/**
 * @param {number} index
 * @param {() => void} [then]
 */
function goToStop(index, then) {
  if (stops.length === 0) return;
  // Set before the response, so that no key press is lost.
  [cursor, isAtStop] = [Math.max(0, Math.min(stops.length - 1, index)), true];
  go({ step: stops[cursor].step, world: stops[cursor].world }, stops[cursor], then);
}

/**
 * Puts the position into the address. An action gets its own entry in the browser's history, so that "back" undoes it.
 * @param {string} next
 * @param {boolean} isNew
 */
function keepLink(next, isNew) {
  link = next;
  const address = exercise ? `#exercise=${exercise.name}` : `#${next}`;
  if (isNew) history.pushState({ plot: next, task: exercise?.task?.id }, "", address);
  else history.replaceState({ plot: next, task: exercise?.task?.id }, "", address);
}

/**
 * @param {State[]} next
 * @param {Stop} [stop] The step that they show. Without one, each branch has the caption of its last step so far.
 */
function show(next, stop) {
  if (!all) return;
  const runs = all.worlds;
  states = next;
  const steps = next.map((state, world) => {
    const [own, exact] = [runs[world].steps, stop && runs[stop.world].steps[stop.step]];
    const same = stop?.world === world ? stop.step : own.findIndex(({ ns, text }) => ns === exact?.ns && text === exact.text);
    return same >= 0 ? same : own.filter((step) => step.event <= state.event).length - 1;
  });
  if (!stop) [cursor, isAtStop] = [stops.filter(({ world, step }) => step <= steps[world]).length - 1, false];
  next.forEach((state, world) => {
    const { picture, story, clock, caption } = shown[world];
    const step = runs[world].steps[steps[world]];
    const isAudit = state.event > (runs[world].audit ?? Infinity) && runs[world].verdict.kind !== "violation";
    caption.className = `caption ${step?.kind ?? ""}`;
    caption.replaceChildren(...(isAudit ? [el("p", { class: "main" }, "Final audit: all nodes lose power, restart, and are read again")]
      : drawCaption(runs[world], step, wording)));
    picture.hasQuorum = /\b(leads|follows) quorum\b/.test(byId("text", HTMLTextAreaElement).value);
    picture.show(state, next[1 - world], link.startsWith("cluster=") || Boolean(exercise?.isFree));
    story.mark(state.event, steps[world]);
    clock.replaceChildren(seconds(state.ns), el("span", {}, ` · event ${state.event} · `,
      el("code", { title: `State hash ${state.hash}. Equal hashes mean identical runs up to here.` }, state.hash.slice(0, 8))));
  });
  if (isPresenting()) resize(false);
  scrubber.value = String(next[0].event);
  scrubber.setAttribute("aria-valuetext", `event ${next[0].event}, ${seconds(next[0].ns)}`);
  const position = stop ? stops.indexOf(stop) : cursor;
  byId("counter", HTMLOutputElement).textContent = `${position + 1} / ${stops.length}`;
  byId("progress", HTMLProgressElement).value = position / Math.max(1, stops.length - 1);
  judge(all);
  exercise?.shown(runs, next, steps);
}

/** @param {boolean} isReset The pictures may grow again. */
function resize(isReset) {
  for (const { picture, caption } of shown) {
    fit(caption, true);
    fit(picture.element, isReset);
    picture.wires.layOut();
  }
}

/**
 * Shows a new or changed session.
 * @param {Everything} answer
 * @param {boolean} isNew
 */
function begin(answer, isNew) {
  all = answer;
  stops = stopsOf(answer.worlds);
  keepLink(answer.link, isNew);
  document.body.classList.remove("previewing");
  const name = new URLSearchParams(link).get("scenario") ?? "";
  const translated = Object.hasOwn(translations.scenarios, name) ? translations.scenarios[name] : null;
  const { title, text } = translated ?? answer.about;
  wording = exercise?.wording() ?? { language: translated ? translations.language : "en", text, captions: translated?.captions ?? {} };
  if (!exercise) showHeading(title, text, [wording.language, wording.language]);
  byId("scenario", HTMLDetailsElement).hidden = !answer.about.scenario;
  byId("text", HTMLTextAreaElement).value = answer.about.scenario ?? "";
  scrubber.max = String(answer.worlds[0].events);
  shown = answer.worlds.map((run, world) => {
    const picture = new Picture((target) => {
      pause();
      offerActions(target, states[world], states.length > 1, (strike, isBranch) => act(strike, world, isBranch));
    }, (strike) => act(strike, world, false));
    const story = new Story(({ event, ns, step }) => {
      pause();
      const index = stops.findIndex((stop) => stop.world === world && stop.step === step);
      if (index >= 0) goToStop(index);
      else go(world === 0 ? { event } : { ns });
    });
    story.tell(run, trace.checked);
    return { picture, story, clock: el("p", { class: "clock" }), caption: el("div", { class: "caption" }) };
  });
  const isTwo = answer.worlds.length > 1;
  worlds.className = isTwo ? "two" : "one";
  worlds.replaceChildren(...shown.map(({ picture, story, clock, caption }, world) => {
    const actions = answer.worlds[world].actions.join("; ");
    const heading = `${BRANCHES[world]}${actions ? `: ${actions}` : ""}`;
    const keep = () => request({ do: "keep", world }, (/** @type {Everything} */ kept) => begin(kept, true));
    const head = isTwo ? el("header", {}, el("h2", {}, heading), el("button", { type: "button", class: "plain", onclick: keep }, "Keep only this one")) : "";
    return el("section", { class: "world", "aria-label": isTwo ? heading : "Run" }, head, el("div", { class: "told" }, caption, clock), picture.element, story.element);
  }));
  difference.hidden = !isTwo;
  difference.replaceChildren(...drawDifference(answer.difference, (ns) => go({ ns })));
  delete verdict.dataset.key;
  exercise?.opened(answer);
  show(answer.states);
  const goal = stops.findIndex(({ world, step }) => answer.worlds[world].steps[step].kind === "goal");
  if (exercise?.task && goal > cursor) playTo(goal);
}

/**
 * Plays forward to a stop, one step at a time. On a long way, only the last steps are shown.
 * @param {number} index
 */
function playTo(index) {
  const timer = setTimeout(() => goToStop(Math.max(cursor + 1, index - TOUR_STEPS_MAX), () => {
    if (tour === timer && cursor < index) playTo(index);
  }), TOUR_MS);
  tour = timer;
}

/**
 * Shows the verdicts. In a task, a verdict waits until the picture has shown the outcome.
 * @param {Everything} answer
 */
function judge(answer) {
  const isShown = answer.worlds.map((run, world) => !exercise?.task || hasShownOutcome(run, states[world]));
  fill(verdict, isShown, () => answer.worlds.map((run, world) => {
    const name = answer.worlds.length > 1 ? `${BRANCHES[world]}: ` : "";
    if (!isShown[world]) return el("p", { class: "outcome" }, `${name}The verdict appears when the run reaches its outcome.`);
    const step = run.steps.findIndex(({ kind }) => kind === (run.failure ? "end" : "loss"));
    const there = () => { pause(); goToStop(stops.findIndex((stop) => stop.ns === run.steps[step].ns && answer.worlds[stop.world].steps[stop.step].text === run.steps[step].text)); };
    const shrink = () => request({ do: "shrink" }, (/** @type {Everything} */ less) => begin(less, true));
    return drawVerdict(run, name, step >= 0 ? el("button", { type: "button", class: "plain", onclick: there }, "Go there") : "", " ",
      run.failure && world === 0 ? el("button", { type: "button", class: "plain", id: "shrink", onclick: shrink }, "Shrink the run") : "");
  }));
}

/**
 * Injects a fault or starts a client's operation, in a branch or in a copy of it.
 * @param {string} what
 * @param {number} world
 * @param {boolean} isBranch
 */
function act(what, world, isBranch) {
  pause();
  request({ do: isBranch ? "branch" : "strike", world, what }, (/** @type {Everything} */ answer) => begin(answer, true));
}

/** @param {string} plot @param {boolean} isNew @param {string} [moment] Where to go, if the script has such a moment. */
function open(plot, isNew, moment) {
  pause();
  request({ do: "begin", plot }, (/** @type {Everything} */ answer) => {
    begin(answer, isNew);
    fillIn(answer.link);
    const [{ event }] = answer.states;
    const there = answer.worlds[0].moments.find(([name]) => name === moment);
    const first = answer.worlds[0].steps.findIndex((step) => step.event === event);
    if (there) go({ event: there[1] });
    // The start-up is skipped.
    else if (event === 0) goToStop(0);
    else if (isPresenting() && first >= 0) goToStop(stops.findIndex(({ world, step }) => world === 0 && step === first));
    if (answer.same === false) fail("The state hash differs from the one in the link: another version of Klamm created it.");
  });
}

/**
 * Shows the initial state of a run, and nothing of what happens in it.
 * @param {string} plot
 * @param {string} title
 * @param {string} lang
 */
function preview(plot, title, lang) {
  request({ do: "preview", plot }, (/** @type {{state: State}} */ { state }) => {
    if (all) return;
    const picture = new Picture(null, () => {});
    const caption = el("div", { class: "caption" }, el("p", { class: "main" }, "Initial state"), el("p", { class: "aside", lang }, title));
    worlds.className = "one";
    worlds.replaceChildren(el("section", { class: "world", "aria-label": "Initial state" }, el("div", { class: "told" }, caption), picture.element));
    picture.show({ ...state, messages: [] }, undefined, false);
  });
}

/**
 * The form says what is played.
 * @param {string} from
 */
function fillIn(from) {
  const pairs = new URLSearchParams(from);
  const kind = ["cluster", "scenario", "run"].find((key) => pairs.has(key));
  const value = kind ? `${kind}=${pairs.get(kind)}` : "";
  if ([...subject.options].some((option) => option.value === value)) subject.value = value;
  seed.value = pairs.get("seed") ?? "1";
  flaw.value = pairs.get("flaw") ?? "";
}

byId("begin", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  if (subject.value.startsWith("exercise=")) {
    location.hash = subject.value;
    return;
  }
  open(`${subject.value}&seed=${encodeURIComponent(seed.value)}${flaw.value ? `&flaw=${flaw.value}` : ""}`, true);
});
byId("own", HTMLFormElement).addEventListener("submit", (event) => {
  event.preventDefault();
  const text = encodeURIComponent(byId("text", HTMLTextAreaElement).value);
  open(`text=${text}&seed=${encodeURIComponent(seed.value)}${flaw.value ? `&flaw=${flaw.value}` : ""}`, true);
});

/** @param {boolean} isOn */
function present(isOn) {
  if (!all) return;
  setPresenting(isOn);
  // Space would press the focused button again.
  if (document.activeElement instanceof HTMLElement) document.activeElement.blur();
  goToStop(cursor, () => resize(true));
}
const moves = {
  first: () => goToStop(0), back: () => go({ sights: -1 }), next: () => go({ sights: 1 }), last: () => goToStop(stops.length - 1),
  "event-back": () => go({ events: -1 }), "event-next": () => go({ events: 1 }),
  "deck-back": () => goToStop(isAtStop ? cursor - 1 : cursor), "deck-next": () => goToStop(cursor + 1),
  present: () => present(true), leave: () => present(false), "full-screen": toggleFullScreen,
};
for (const [id, move] of Object.entries(moves)) {
  byId(id, HTMLButtonElement).addEventListener("click", () => { pause(); move(); });
}
addEventListener("resize", () => resize(true));
function toggle() {
  if (player.isPlaying) return player.pause();
  pause();
  if (states.length === 0) return;
  player.isWhole = whole.checked;
  play.textContent = "❚❚ Pause";
  player.play(states);
}
play.addEventListener("click", toggle);
scrubber.addEventListener("input", () => { pause(); go({ event: Number(scrubber.value) }); });
whole.addEventListener("change", () => { pause(); go({ events: 0 }); });
trace.addEventListener("change", () => {
  all?.worlds.forEach((run, world) => shown[world].story.tell(run, trace.checked));
  show(states);
});
function setPace() {
  player.pace = 2 ** Number(speed.value);
  const words = player.pace < 1 ? `1 change per ${1 / player.pace} s` : `${player.pace} ${player.pace === 1 ? "change" : "changes"}/s`;
  byId("pace", HTMLOutputElement).textContent = words;
  speed.setAttribute("aria-valuetext", words);
}
speed.addEventListener("input", setPace);

document.addEventListener("keydown", (event) => {
  const at = event.target instanceof HTMLElement ? event.target : document.body;
  if (!all || event.ctrlKey || event.metaKey || event.altKey || dialog.open || at.matches("input, select, textarea")) return;
  const [previous, next] = [moves["deck-back"], moves["deck-next"]];
  // The text of an exercise is scrolled with the page keys.
  const paging = exercise && !isPresenting() ? {} : { PageUp: previous, PageDown: next };
  /** @type {Record<string, (() => void) | undefined>} */
  const keys = { ...paging, Home: moves.first, End: moves.last, ...(isPresenting()
    ? { " ": next, "Shift+ ": previous, ArrowRight: next, ArrowDown: next, ArrowLeft: previous, ArrowUp: previous, Escape: moves.leave,
      p: moves.leave, f: toggleFullScreen }
    : { " ": toggle, ArrowLeft: moves.back, ArrowRight: moves.next, "Shift+ArrowLeft": moves["event-back"],
      "Shift+ArrowRight": moves["event-next"], p: moves.present }) };
  const move = keys[`${event.shiftKey ? "Shift+" : ""}${event.key}`];
  if (!move || (event.key === " " && !isPresenting() && at.matches("button, summary, a"))) return;
  event.preventDefault();
  // A focused button would also be pressed when the key is released.
  if (event.key === " ") at.blur();
  if (move !== toggle) pause();
  move();
});

byId("copy", HTMLButtonElement).addEventListener("click", async () => {
  await navigator.clipboard.writeText(location.href);
  said.textContent = "Link copied.";
});
byId("save", HTMLButtonElement).addEventListener("click", () => request({ do: "file" }, (/** @type {{file: string}} */ { file }) => {
  const address = URL.createObjectURL(new Blob([file], { type: "text/plain" }));
  el("a", { href: address, download: "klamm.world" }).click();
  URL.revokeObjectURL(address);
}));
byId("file", HTMLInputElement).addEventListener("change", async (event) => {
  const file = event.target instanceof HTMLInputElement ? event.target.files?.[0] : undefined;
  if (file) open(await file.text(), true);
});
addEventListener("popstate", ({ state }) => {
  const name = new URLSearchParams(location.hash.slice(1)).get("exercise");
  if (name !== (exercise?.name ?? null)) location.reload();
  else if (exercise) { if (state?.plot && state.plot !== link) open(state.plot, false); }
  else if (location.hash.slice(1) !== link) open(location.hash.slice(1) || "cluster=3", false);
});

/** @param {List} list */
function offerSubjects(list) {
  const group = (/** @type {string} */ label, /** @type {string} */ area) => el("optgroup", { label }, ...list.scenarios
    .filter((scenario) => scenario.area === area).map(({ name, title }) => el("option", { value: `scenario=${name}` }, translations.scenarios[name]?.title ?? title)));
  const machines = [1, 2, 3, 4, 5].map((count) => el("option", { value: `cluster=${count}` }, `Sandbox cluster: ${count} node${count > 1 ? "s" : ""}`));
  const runs = [["small", "Small random run"], ["one", "Random run with one node"], ["many", "Random run with several nodes"]];
  const exercises = list.exercises.map(({ name, week, title }) => el("option", { value: `exercise=${name}` }, `${week}. ${title}`));
  subject.replaceChildren(...machines, ...(exercises.length > 0 ? [el("optgroup", { label: "Exercises" }, ...exercises)] : []),
    group("Lessons", "lessons"), group("Historic bugs", "bugs"), group("Fixed bugs", "mended"),
    el("optgroup", { label: "Random runs, chosen by the seed" }, ...runs.map(([size, text]) => el("option", { value: `run=${size}` }, text))));
  flaw.replaceChildren(el("option", { value: "" }, "none"), ...list.flaws.map((slug) => el("option", { value: slug }, slug)));
  fillIn(link || "cluster=3");
}

// The plain address opens what `klamm lab` was started with.
if (!location.hash && document.body.dataset.start) {
  const start = new URL(document.body.dataset.start, location.href);
  new URLSearchParams(location.search).forEach((value, key) => start.searchParams.set(key, value));
  history.replaceState(null, "", start);
}
// Without translations, everything is shown in English.
last = ask({ do: "translations", language }).then((found) => offerLanguages(translations = /** @type {Translations} */ (found)), () => {});
request({ do: "list" }, offerSubjects);
setPace();
const wanted = new URLSearchParams(location.hash.slice(1)).get("exercise");
if (wanted) {
  // Only the initial state is shown until the questions are answered.
  document.body.classList.add("doing", "previewing");
  const doing = new Exercise(wanted, (plot, moment) => open(plot, true, moment ?? undefined), preview, fail);
  byId("to-text", HTMLButtonElement).addEventListener("click", () => doing.toText());
  exercise = doing;
  doing.begin().catch(fail);
} else {
  if (new URLSearchParams(location.search).has("present")) setPresenting(true);
  open(location.hash.slice(1) || "cluster=3", false);
}
