// An exercise beside the world: questions that are answered before the run can be seen, then tasks that are done in it by hand.

import { language, showHeading } from "./language.js";
import { byId, el } from "./parts.js";
import { ask } from "./talk.js";
import { inline, words } from "./words.js";

/** @import { Everything, State, World } from "./talk.js" */

/**
 * @typedef {{kind: "one" | "some" | "row" | "number", names: string[], none: string, example: string}} Form
 * @typedef {{id: string, points: number, task: boolean, world: string, moment: string | null, limits: string, heading: string, text: string,
 *   choices: [string, string][], hints: string[], form: Form | null}} Item
 * @typedef {{name: string, week: number, points: number, title: string, introduction: string, open: string | null, planted: boolean, program: string | null, items: Item[],
 *   language?: string, worlds: {name: string, title: string, text: string, script: string, captions?: Record<string, string>}[]}} Told
 * @typedef {{id: string, points: number, of: number, reason: string | null, right: string, explanation: string}} Mark
 * @typedef {{answers: Record<string, string>, predicted: boolean}} Kept
 * @typedef {{section: HTMLElement, problem: HTMLElement, result: HTMLElement}} Place
 */

/** More names than this are typed and not clicked. */
const BUTTONS_MAX = 6;

export class Exercise {
  /**
   * @param {string} name
   * @param {(plot: string, moment: string | null) => void} open Shows a world.
   * @param {(plot: string, title: string, language: string) => void} preview Shows only the initial state of one.
   * @param {(error: unknown) => void} fail
   */
  constructor(name, open, preview, fail) {
    this.name = name;
    this.open = open;
    this.preview = preview;
    this.fail = fail;
    this.element = byId("exercise", HTMLElement);
    this.said = el("p", { class: "points", role: "status" });
    /** @type {Told | null} */
    this.told = null;
    /** @type {Kept} */
    this.kept = { answers: {}, predicted: false };
    /** @type {Map<string, Place>} */
    this.places = new Map();
    /** Points by question and task.
     * @type {Map<string, number>} */
    this.points = new Map();
    /** @type {Record<string, string>} */
    this.worlds = {};
    /** The task that is being done.
     * @type {Item | null} */
    this.task = null;
    /** The question or task whose run is shown.
     * @type {Item | null} */
    this.current = null;
    /** The task's verdict is still to come: the branch that decides it, and the user's actions there.
     * @type {{world: number, actions: string} | null} */
    this.pending = null;
    this.tasks = el("section", { hidden: true });
  }

  /**
   * @template T
   * @param {string} what
   * @param {Record<string, unknown>} [more]
   * @returns {Promise<T>}
   */
  ask(what, more = {}) {
    return ask({ do: what, name: this.name, language, ...more });
  }

  /** Whether clients do what one wants. */
  get isFree() {
    return this.task !== null || Boolean(this.told?.open);
  }

  /** The language of the exercise's text. */
  get language() {
    return this.told?.language ?? "en";
  }

  /** The description and the translated captions of the run that is shown. */
  wording() {
    const world = this.told?.worlds.find(({ name }) => name === this.current?.world);
    return { language: this.language, text: world?.text ?? "", captions: world?.captions ?? {} };
  }

  /**
   * Shows the initial state of a question's run, as long as the run itself is hidden.
   * @param {Item | undefined} item
   */
  async showStart(item) {
    const world = this.told?.worlds.find(({ name }) => name === item?.world);
    if (!item || !world || this.kept.predicted || this.told?.open || this.current?.world === item.world) return;
    this.current = item;
    const { plot } = /** @type {{plot: string}} */ (await this.ask("task", { id: item.id }));
    this.preview(plot, world.title, this.language);
  }

  async begin() {
    const told = /** @type {Told} */ (await this.ask("exercise"));
    this.told = told;
    const advice = told.open ? "" : " Answer the questions first, then watch the run.";
    showHeading(told.title, `Week ${told.week}, ${told.points} points.${advice}`, [this.language, "en"]);
    this.element.lang = this.language;
    const questions = told.items.filter((item) => !item.task);
    const tasks = told.items.filter((item) => item.task);
    // Each story stands before the first question about it.
    const first = new Map(told.worlds.map((world) => [questions.find((item) => item.world === world.name), world]));
    const form = el("form", { novalidate: true }, ...questions.flatMap((item) => {
      const world = first.get(item);
      const place = this.place(item, this.field(item));
      for (const event of ["focusin", "pointerenter"]) place.addEventListener(event, () => this.showStart(item).catch(this.fail));
      return world ? [el("details", { open: true }, el("summary", {}, world.title), el("p", {}, world.text),
        el("pre", { tabindex: "0", "aria-label": `The script: ${world.title}` }, world.script)), place] : [place];
    }),
      questions.length > 0 ? el("button", { id: "predict" }, told.open ? "Submit answers" : "Submit answers and show the run") : "");
    form.addEventListener("submit", (event) => { event.preventDefault(); this.predict(form).catch(this.fail); });
    this.tasks.append(...(tasks.length > 0 ? [el("h2", {}, "Tasks")] : []), ...tasks.map((item) => this.place(item, this.beginner(item))));
    this.element.replaceChildren(...words(told.introduction),
      form, this.tasks, ...(told.program ? [el("h2", {}, "Programming task"), el("p", {}, "Test your program in a terminal:"),
        el("pre", { tabindex: "0" }, `klamm lab test ${this.name} -- ./my-node`)] : []), this.said, el("p", { class: "hand-in" },
        el("button", { type: "button", id: "hand-in", onclick: () => this.handIn().catch(this.fail) }, "Save answers as a file"), " ",
        el("label", {}, "Open saved answers ", this.opener()), " ",
        el("button", { type: "button", class: "plain", onclick: () => { this.keep({ answers: {}, predicted: false }); location.reload(); } }, "Start over")));
    this.element.hidden = false;
    try {
      const kept = JSON.parse(localStorage.getItem(`klamm-exercise-${this.name}`) ?? "null");
      if (kept?.answers) this.kept = kept;
    } catch { /* What is kept there is only for comfort. */ }
    this.fillIn(form);
    if (told.open) {
      this.current = told.items[0];
      this.tasks.hidden = false;
      this.open(told.open, null);
    }
    await this.showStart(told.items[0]);
    document.body.classList.toggle("planted", told.planted);
    if (told.planted) return;
    if (this.kept.predicted || questions.length === 0) await this.predict(form);
    for (const item of tasks.filter((task) => this.kept.answers[task.id])) await this.judge(item, this.kept.answers[item.id]);
    this.count();
  }

  /** @param {Kept} kept */
  keep(kept) {
    this.kept = kept;
    try {
      localStorage.setItem(`klamm-exercise-${this.name}`, JSON.stringify(kept));
    } catch { /* Without a store, one begins anew after loading the page again. */ }
  }

  /**
   * A question or task with its text, hints and what comes of it.
   * @param {Item} item
   * @param {HTMLElement} inner
   */
  place(item, inner) {
    const [problem, result] = [el("p", { class: "problem", role: "alert", hidden: true }), el("div", { class: "result" })];
    const hints = el("div", { class: "hints" });
    let shown = 0;
    const hint = el("button", { type: "button", class: "plain", onclick: () => {
      hints.append(...words(item.hints[shown]));
      shown += 1;
      if (shown === item.hints.length) hint.remove();
      else hint.textContent = "Next hint";
    } }, "Show a hint");
    const section = el("section", { class: "item", id: `item-${item.id}`, "aria-labelledby": `heading-${item.id}` },
      el("h3", { id: `heading-${item.id}`, tabindex: "-1" }, ...inline(item.heading || item.id), " ", el("small", {}, `${item.points} ${item.points === 1 ? "point" : "points"}`)),
      ...words(item.text), item.limits ? el("p", { class: "quiet" }, `Allowed: ${item.limits}.`) : "", inner, problem, hints,
      item.hints.length > 0 ? hint : "", result);
    this.places.set(item.id, { section, problem, result });
    return section;
  }

  /**
   * Where a question is answered.
   * @param {Item} item
   * @returns {HTMLElement}
   */
  field(item) {
    const form = item.form;
    if (!form) return el("p");
    const label = item.heading || item.id;
    const names = form.none ? [...form.names, form.none] : form.names;
    const texts = new Map(item.choices);
    if (form.kind === "one" && (texts.size > 0 || names.length <= BUTTONS_MAX)) {
      return el("div", { role: "radiogroup", "aria-label": label, class: texts.size > 0 ? "long" : "" }, ...names.map((name) =>
        el("label", { class: "tick" }, el("input", { type: "radio", name: item.id, value: name }), el("span", {}, ...inline(texts.get(name) ?? name)))));
    }
    const list = `names-${item.id}`;
    const input = el("input", { name: item.id, autocomplete: "off", autocapitalize: "none", spellcheck: "false", "aria-label": label,
      ...(form.kind === "one" ? { list } : {}), ...(form.kind === "number" && !form.none ? { inputmode: "numeric" } : {}) });
    const known = form.kind === "some" || form.kind === "row" ? ` Choose from: ${form.names.join(", ")}.` : "";
    return el("label", { class: "block" }, input, form.kind === "one" ? el("datalist", { id: list }, ...names.map((name) => el("option", { value: name }))) : "",
      el("span", { class: "quiet" }, `${form.example[0].toUpperCase()}${form.example.slice(1)}.${known}`));
  }

  /** @param {Item} item */
  beginner(item) {
    return el("button", { type: "button", class: "begin", onclick: () => this.start(item).catch(this.fail) }, "Start the task");
  }

  /** @param {HTMLFormElement} form */
  fillIn(form) {
    for (const [id, answer] of Object.entries(this.kept.answers)) {
      const field = form.elements.namedItem(id);
      if (field instanceof RadioNodeList || field instanceof HTMLInputElement) field.value = answer;
    }
  }

  /**
   * The answers are given: now the run may be seen.
   * @param {HTMLFormElement} form
   */
  async predict(form) {
    const given = Object.fromEntries([...new FormData(form)].map(([id, answer]) => [id, String(answer).trim()]));
    // Fields that are closed already are no part of the form's data.
    const answers = { ...this.kept.answers, ...given };
    const told = /** @type {{problems?: Record<string, string>, kept?: boolean, marks?: Mark[], worlds?: Record<string, string>}} */ (await this.ask("predict", { answers }));
    for (const [id, { problem }] of this.places) {
      problem.textContent = told.problems?.[id] ?? "";
      problem.hidden = !told.problems?.[id];
    }
    if (told.problems) {
      this.keep({ answers, predicted: false });
      const first = form.elements.namedItem(Object.keys(told.problems)[0]);
      const field = first instanceof RadioNodeList ? first[0] : first;
      if (field instanceof HTMLElement) field.focus();
      return;
    }
    if (told.kept) {
      this.keep({ answers, predicted: false });
      this.said.textContent = "Your answers are stored. Save them as a file and submit it: only your teacher can grade this exercise.";
      return;
    }
    this.keep({ answers, predicted: true });
    this.worlds = told.worlds ?? {};
    for (const mark of told.marks ?? []) this.mark(mark, `Answer: ${mark.right}.`);
    for (const field of form.elements) if (field instanceof HTMLInputElement) field.disabled = true;
    byId("exercise", HTMLElement).querySelector("#predict")?.remove();
    this.tasks.hidden = false;
    this.count();
    const [first] = this.element.querySelectorAll("form .item");
    const asked = this.told?.items.find((item) => first?.id === `item-${item.id}`);
    if (!asked) {
      if (this.told) await this.start(this.told.items[0]);
      return;
    }
    this.show(asked);
    // The first thing to read is what was right.
    this.toText();
  }

  /**
   * What an answer has come to.
   * @param {{id: string, points: number, explanation: string | null}} mark
   * @param {string} sentence
   */
  mark(mark, sentence) {
    const [place, item] = [this.places.get(mark.id), this.told?.items.find((one) => one.id === mark.id)];
    if (!place || !item) return;
    this.points.set(mark.id, mark.points);
    const isRight = mark.points === item.points;
    place.section.classList.toggle("right", isRight);
    place.section.classList.toggle("not-right", !isRight);
    place.result.replaceChildren(el("p", {}, el("strong", {}, isRight ? "✓ Correct. " : "✗ Incorrect. "), sentence),
      ...words(mark.explanation ?? ""),
      ...(item.task ? [] : [el("button", { type: "button", class: "plain show", onclick: () => this.show(item) }, item.moment ? "Show this moment" : "Show the end of the run")]));
  }

  /** @param {Item} item */
  show(item) {
    this.task = null;
    this.now(item);
    this.open(this.worlds[item.world], item.moment ?? "the-end");
  }

  /**
   * The world beside the text is about this. Where it is not beside but below, one is led there.
   * @param {Item} item
   */
  now(item) {
    this.current = item;
    for (const [id, { section }] of this.places) section.toggleAttribute("data-now", id === item.id);
    const stage = byId("stage", HTMLDivElement);
    document.body.classList.toggle("tasking", item.task);
    if (getComputedStyle(stage).position === "static") stage.scrollIntoView();
  }

  /** Back from there to the question or task. */
  toText() {
    const heading = this.element.querySelector("[data-now] h3");
    heading?.scrollIntoView();
    if (heading instanceof HTMLElement) heading.focus({ preventScroll: true });
  }

  /** @param {Item} item */
  async start(item) {
    const { plot } = /** @type {{plot: string}} */ (await this.ask("task", { id: item.id, answer: this.kept.answers[item.id] ?? "" }));
    this.task = item;
    this.places.get(item.id)?.section.scrollIntoView();
    this.now(item);
    this.open(plot, null);
  }

  /**
   * A run was opened or changed. The task's verdict waits until the picture shows the outcome.
   * @param {Everything} answer
   */
  opened({ worlds }) {
    const world = Math.max(0, worlds.findIndex(({ goals }) => typeof goals[0] === "number"));
    const actions = worlds[world].strikes.map(([event, text]) => `${event} ${text}`).join("\n");
    this.pending = this.task && actions ? { world, actions } : null;
    if (!this.task || this.points.get(this.task.id)) return;
    const place = this.places.get(this.task.id);
    place?.section.classList.remove("not-right");
    place?.result.replaceChildren(actions ? el("p", { role: "status" }, `Your actions: ${worlds[world].actions.join("; ")}. Play the run to see their effect.`) : "");
  }

  /**
   * The picture shows these states. At the goal, or at the end of a run that misses it, the task is judged.
   * @param {World[]} worlds
   * @param {State[]} states
   * @param {number[]} steps The current step of each branch.
   */
  shown(worlds, states, steps) {
    if (!this.task || !this.pending) return;
    const { world, actions } = this.pending;
    const all = worlds[world].steps;
    const goal = all.findIndex(({ kind }) => kind === "goal");
    if (goal >= 0 ? steps[world] < goal : states[world].event < (worlds[world].goals[0] ?? all[all.length - 1].event)) return;
    this.pending = null;
    this.judge(this.task, actions).catch(this.fail);
  }

  /**
   * Whether a task is done with this.
   * @param {Item} item
   * @param {string} answer
   */
  async judge(item, answer) {
    const told = /** @type {{reached: boolean, reason: string | null, explanation: string | null}} */ (await this.ask("done", { id: item.id, answer }));
    if (!told.reached && this.points.get(item.id)) return;
    if (told.reached) this.keep({ ...this.kept, answers: { ...this.kept.answers, [item.id]: answer } });
    this.mark({ id: item.id, points: told.reached ? item.points : 0, explanation: told.explanation }, told.reached ? "Goal reached." : (told.reason ?? "").replace(/\.?$/, "."));
    this.count();
  }

  count() {
    const points = [...this.points.values()].reduce((sum, more) => sum + more, 0);
    const all = this.told?.points ?? 0;
    this.said.textContent = points === all ? `All ${all} points. The exercise is complete.` : `${points} of ${all} points so far.`;
  }

  async handIn() {
    const { file } = /** @type {{file: string}} */ (await this.ask("answers", { answers: this.kept.answers }));
    const address = URL.createObjectURL(new Blob([file], { type: "text/plain" }));
    el("a", { href: address, download: `${this.name}.txt` }).click();
    URL.revokeObjectURL(address);
  }

  /** A field that takes a file of answers. */
  opener() {
    const input = el("input", { type: "file", accept: ".txt,text/plain" });
    input.addEventListener("change", async () => {
      try {
        const text = await input.files?.[0]?.text();
        if (text === undefined) return;
        const { name, answers } = /** @type {{name: string, answers: Record<string, string>}} */ (await this.ask("restore", { file: text }));
        if (name !== this.name) throw new Error(`This file has the answers for another exercise, ${name}.`);
        this.keep({ answers, predicted: true });
        location.reload();
      } catch (error) { this.fail(error); }
    });
    return input;
  }
}
