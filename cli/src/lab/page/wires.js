// The lines of a picture: links between nodes, broken links, and the messages that travel along them.

import { el } from "./parts.js";

/** @import { LinkFault, Message, State } from "./talk.js" */
/** @typedef {{element: HTMLButtonElement, message: Message, way: SVGPathElement, length: number}} Flight */

/** The most messages that are drawn at the same time. */
const MESSAGES_MAX = 60;
/** With more nodes than this, only broken links are drawn. */
const LINKED_MAX = 5;
/** The part of its path on which a message is drawn, so that it covers neither end. */
const [NEAR, FAR] = [0.35, 0.8];
/** The depth of the first lane below the nodes, and the distance between lanes, in em. */
const [FIRST_LANE, LANE] = [1.2, 1.35];
/** The sign and the word for each fault of a link. */
const FAULTS = { partition: ["✕", "partitioned"], refused: ["✕", "refused"], held: ["❚❚", "held"], slow: ["≈", "slow"] };

/** @param {string} name @param {Record<string, string>} [attributes] */
function svg(name, attributes = {}) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return element;
}

const pairOf = (/** @type {string} */ one, /** @type {string} */ other) => [one, other].sort().join(" ");

export class Wires {
  /**
   * @param {HTMLElement} picture Its descendants with `data-host` are the ends of the lines.
   * @param {(message: Message) => void} choose
   * @param {(host: string) => string} nameOf
   */
  constructor(picture, choose, nameOf) {
    this.picture = picture;
    this.choose = choose;
    this.nameOf = nameOf;
    this.links = svg("g");
    this.ways = svg("g");
    this.labels = el("ul", { class: "faults", "aria-label": "Broken links" });
    this.messages = el("ul", { class: "messages", "aria-label": "Messages in flight" });
    const canvas = svg("svg", { "aria-hidden": "true" });
    canvas.append(this.links, this.ways);
    picture.append(canvas, this.labels, this.messages);
    /** @type {Map<string, Flight>} */
    this.flights = new Map();
    /** The lane of each pair of nodes. Links in one lane do not overlap.
     * @type {Map<string, number>} */
    this.lanes = new Map();
    /** @type {State | null} */
    this.state = null;
  }

  /** @param {State} state */
  show(state) {
    if (state.machines.length !== this.state?.machines.length) this.assignLanes(state.machines.length);
    this.state = state;
    const shown = state.messages.filter(({ from, to }) => this.box(from) && this.box(to)).slice(-MESSAGES_MAX);
    for (const [name, flight] of this.flights) {
      if (shown.some((message) => message.name === name)) continue;
      flight.element.parentElement?.remove();
      flight.way.remove();
      this.flights.delete(name);
    }
    for (const message of shown) {
      const known = this.flights.get(message.name);
      if (known) known.message = message;
      else this.flights.set(message.name, this.launch(message));
    }
    this.layOut();
  }

  /** @param {number} count */
  assignLanes(count) {
    /** @type {[number, number][][]} */
    const taken = [];
    this.lanes.clear();
    for (let distance = 1; distance < count; distance += 1) {
      for (let left = 0; left + distance < count; left += 1) {
        const right = left + distance;
        let lane = taken.findIndex((links) => links.every(([from, to]) => to <= left || right <= from));
        if (lane < 0) lane = taken.push([]) - 1;
        taken[lane].push([left, right]);
        this.lanes.set(pairOf(`n${left}`, `n${right}`), count > LINKED_MAX ? Math.min(distance - 1, 3) : lane);
      }
    }
    const lanes = Math.max(-1, ...this.lanes.values()) + 1;
    this.picture.style.setProperty("--lanes", `${lanes === 0 ? 0.5 : FIRST_LANE + (lanes - 1) * LANE + 1}em`);
  }

  /**
   * @param {Message} message
   * @returns {Flight}
   */
  launch(message) {
    const kind = message.error ? "error" : message.answer ? "answer" : "request";
    const label = `${message.text}, from ${this.nameOf(message.from)} to ${this.nameOf(message.to)}`;
    const records = message.records.length > 3 ? `${message.records[0]} …` : message.records.join(" ");
    const text = message.error ? "!" : records || (message.answer ? "✓" : message.text.replace(/^(Incremental|Connection) /, "").split(" ")[0]);
    const element = el("button", { type: "button", class: `packet ${kind}`, title: label, "aria-label": label,
      onclick: () => this.choose(this.flights.get(message.name)?.message ?? message) }, text, el("i", { "aria-hidden": "true" }, "➜"));
    const way = /** @type {SVGPathElement} */ (svg("path", { class: `way ${kind}` }));
    this.ways.append(way);
    this.messages.append(el("li", {}, element));
    return { element, message, way, length: 0 };
  }

  /**
   * The rectangle of a host, relative to the picture.
   * @param {string} host
   */
  box(host) {
    const [rect, whole] = [this.picture.querySelector(`[data-host~="${host}"]`)?.getBoundingClientRect(), this.picture.getBoundingClientRect()];
    return rect && new DOMRect(rect.left - whole.left, rect.top - whole.top, rect.width, rect.height);
  }

  /**
   * The path from one host to another: straight between a client and a node, and along a lane between two nodes.
   * @param {string} from
   * @param {string} to
   * @param {number} shift Moves a straight path sideways, in em, so that requests and responses do not cover each other.
   */
  path(from, to, shift = 0) {
    const [start, end] = [this.box(from), this.box(to)];
    if (!start || !end) return "M0 0";
    const em = parseFloat(getComputedStyle(this.picture).fontSize);
    const middle = (/** @type {DOMRect} */ rect) => rect.left + rect.width / 2;
    const lane = this.lanes.get(pairOf(from, to));
    if (lane === undefined) {
      const [y1, y2] = start.top < end.top ? [start.bottom, end.top] : [start.top, end.bottom];
      return `M${middle(start) + shift * em} ${y1} L${middle(end) + shift * em} ${y2}`;
    }
    const distance = Number(to.slice(1)) - Number(from.slice(1));
    // Links to neighbours leave near the corners, and longer ones further inside, so that few of them cross.
    const offset = Math.sign(distance) * (0.27 - 0.09 * (Math.min(Math.abs(distance), 4) - 1));
    if (Math.abs(start.top - end.top) > em) {
      const x = start.right + (0.7 + lane * 0.55) * em;
      return `M${start.right} ${start.top + start.height * (0.5 + offset)} H${x} V${end.top + end.height * (0.5 - offset)} H${end.right}`;
    }
    const y = Math.max(start.bottom, end.bottom) + (FIRST_LANE + lane * LANE) * em;
    return `M${middle(start) + offset * start.width} ${start.bottom} V${y} H${middle(end) - offset * end.width} V${end.bottom}`;
  }

  /** Draws all lines at the current positions of the hosts. */
  layOut() {
    if (!this.state || !this.picture.isConnected) return;
    /** @type {Map<string, LinkFault[]>} */
    const pairs = new Map(this.state.machines.length > LINKED_MAX ? [] : [...this.lanes.keys()].map((pair) => [pair, []]));
    for (const fault of this.state.links.filter(({ from, to }) => this.box(from) && this.box(to))) {
      pairs.set(pairOf(fault.from, fault.to), [...pairs.get(pairOf(fault.from, fault.to)) ?? [], fault]);
    }
    const links = [...pairs].map(([pair, faults]) => {
      const [from, to] = pair.split(" ");
      const line = svg("path", { class: faults.length > 0 ? "link faulty" : "link", "data-link": pair, d: this.path(from, to) });
      return { line: /** @type {SVGPathElement} */ (line), faults };
    });
    this.links.replaceChildren(...links.map(({ line }) => line));
    this.labels.replaceChildren(...links.filter(({ faults }) => faults.length > 0).map(({ line, faults }) => this.label(line, faults)));
    for (const flight of this.flights.values()) {
      flight.way.setAttribute("d", this.path(flight.message.from, flight.message.to, flight.message.answer ? 0.5 : -0.5));
      flight.length = flight.way.getTotalLength();
    }
    this.moveTo(this.state.ns);
  }

  /**
   * The label in the middle of a broken link.
   * @param {SVGPathElement} line
   * @param {LinkFault[]} faults
   */
  label(line, faults) {
    const [{ from, to, fault, only }] = faults;
    const [sign, word] = FAULTS[fault];
    const isOneWay = faults.every((other) => other.from === from);
    const way = isOneWay ? `${this.nameOf(from)} → ${this.nameOf(to)} ` : "";
    const traffic = only && faults.every((other) => other.only === only) ? `${only} traffic ` : "";
    const title = `Link between ${this.nameOf(from)} and ${this.nameOf(to)}: ${way}${traffic}${word}`;
    const text = this.lanes.has(pairOf(from, to)) ? `${way}${traffic && fault === "partition" ? `no ${traffic}` : `${traffic}${word}`}` : "";
    const label = el("li", { class: "broken", title, "aria-label": title }, sign, text ? el("span", {}, ` ${text.trim()}`) : "");
    place(label, line.getPointAtLength(line.getTotalLength() / 2));
    return label;
  }

  /**
   * Moves the messages to their positions at a time.
   * @param {number} ns
   */
  moveTo(ns) {
    for (const { element, message, way, length } of this.flights.values()) {
      const takes = (message.arrives ?? 0) - message.sent;
      const share = message.arrives === null ? 0.5 : takes > 0 ? Math.min(1, Math.max(0, (ns - message.sent) / takes)) : 0;
      const along = length * (NEAR + share * (FAR - NEAR));
      const [point, ahead] = [way.getPointAtLength(along), way.getPointAtLength(along + 1)];
      place(element, point);
      element.style.setProperty("--heading", `${Math.atan2(ahead.y - point.y, ahead.x - point.x)}rad`);
      element.classList.toggle("held", message.arrives === null);
    }
  }
}

/**
 * Centres an element on a point.
 * @param {HTMLElement} element
 * @param {DOMPoint} point
 */
function place(element, point) {
  element.style.transform = `translate(${point.x.toFixed(1)}px, ${point.y.toFixed(1)}px) translate(-50%, -50%)`;
}
