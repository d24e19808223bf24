// The picture of one run: clients, nodes with their logs, and the network between them.

import { chip, drawLog, drawSummary, drawVoter, isRunning, leaderOf, replicaOn } from "./logs.js";
import { el, fill } from "./parts.js";
import { Wires } from "./wires.js";

/** @import { State, Machine, Message, Client } from "./talk.js" */
/** @typedef {{machine: number} | {message: Message}} Target */

const DOING = { serves: "● online", loads: "◐ starting", stands: "❚❚ paused", down: "✕ down", dark: "✕ no power" };
/** The most records in a client's list. */
const RECORDS_MAX = 7;

/**
 * The name of a host as the picture shows it: `n0`, or a client's name instead of `c0`.
 * @param {State | null} state
 * @param {string} host
 */
export const hostName = (state, host) => (host.startsWith("c") && state?.clients[Number(host.slice(1))]?.name.split(" ")[0]) || host;

export class Picture {
  /**
   * @param {((target: Target) => void) | null} choose Receives a clicked node or message; `null` for a picture that cannot be changed.
   * @param {(strike: string) => void} strike Receives a client's action.
   */
  constructor(choose, strike) {
    this.choose = choose;
    this.strike = strike;
    /** Whether controllers show their metadata log. */
    this.hasQuorum = false;
    this.clients = el("ul", { class: "clients", "aria-label": "Clients" });
    this.machines = el("ul", { class: "machines", "aria-label": "Nodes" });
    this.partitions = el("ul", { class: "partitions", "aria-label": "Partitions" });
    this.element = el("div", { class: "picture" }, this.clients, this.machines, this.partitions);
    /** @type {State | null} */
    this.state = null;
    this.wires = new Wires(this.element, (message) => choose?.({ message }), (host) => hostName(this.state, host));
    const observer = new ResizeObserver(() => this.wires.layOut());
    for (const part of [this.clients, this.machines]) observer.observe(part);
  }

  /**
   * Shows a state, and marks what differs in the other branch.
   * @param {State} state
   * @param {State | undefined} other
   * @param {boolean} isOwn The user may make clients send and read.
   */
  show(state, other, isOwn) {
    this.state = state;
    const clients = state.clients.map((client, place) => ({ client, place }))
      .filter(({ client }) => client.kind !== "admin client" && !/^(auditor|judge-\d+-\d+)$/.test(client.name))
      .filter(({ client }) => !state.clients.some(({ name }) => client.name === `${name}-reader`));
    grow(this.clients, clients.length).forEach((item, at) => this.showClient(item, state, clients[at].place, isOwn));
    grow(this.machines, state.machines.length).forEach((item, node) => this.showMachine(item, state, node, other));
    this.partitions.replaceChildren(...state.partitions.filter(({ internal }) => !internal).map((partition) => drawSummary(state, partition)));
    this.wires.show(state);
  }

  /**
   * @param {HTMLElement} item
   * @param {State} state
   * @param {number} place
   * @param {boolean} isOwn
   */
  showClient(item, state, place, isOwn) {
    // In a script, a member and the consumer NAME-reader together are one process.
    const reader = state.clients.findIndex(({ name }) => name === `${state.clients[place].name}-reader`);
    item.dataset.host = reader < 0 ? `c${place}` : `c${place} c${reader}`;
    const client = { ...state.clients[place], read: state.clients[reader < 0 ? place : reader].read };
    const known = client.leaders.flatMap(([name, node]) => {
      const partition = state.partitions.find((one) => one.name === name);
      const isUsed = client.kind.split(/[ ,]/).includes(name) && !client.kind.startsWith("member");
      return partition && isUsed ? [{ name, node, isOutdated: leaderOf(state, partition)?.node !== node }] : [];
    });
    const lost = state.partitions.flatMap((partition) => partition.lost);
    const verb = client.kind.startsWith("producer") ? "send" : client.kind.startsWith("consumer") ? "read" : "";
    fill(item, [client, known, lost, isOwn], () => {
      const sent = client.sent.map(([name, isAcknowledged]) => chip(name, lost.includes(name), isAcknowledged ? " ✓" : ""));
      const [heading, records] = sent.length > 0 ? ["Sent", sent] : ["Read", client.read.map((name) => chip(name, lost.includes(name)))];
      return [
        el("p", {}, el("strong", {}, hostName(state, `c${place}`)), " ", el("span", { class: "quiet" }, client.kind)),
        el("p", { class: /^[A-Z_]+$/.test(client.heard) && client.heard !== "NONE" && !client.task ? "task wrong" : "task" },
          ...statusOf(client).split(/(?<=_)/).flatMap((part) => [part, el("wbr")])),
        client.epoch === null ? "" : el("p", { class: "producer-epoch" }, "Producer epoch ", el("b", {}, String(client.epoch))),
        ...known.map(({ name, node, isOutdated }) => el("p", { class: "belief" }, `Known leader of ${name}: `,
          el("span", { class: isOutdated ? "wrong" : "" }, `n${node}${isOutdated ? " (outdated)" : ""}`))),
        records.length > 0 ? el("p", { class: "records" }, heading, records.length > RECORDS_MAX ? " … " : " ", ...records.slice(-RECORDS_MAX)) : "",
        isOwn && verb ? el("button", { type: "button", onclick: () => this.strike(`${verb} ${client.name}`) },
          verb === "send" ? "Send a record" : "Read a record") : "",
      ];
    });
  }

  /**
   * @param {HTMLElement} item
   * @param {State} state
   * @param {number} node
   * @param {State | undefined} other
   */
  showMachine(item, state, node, other) {
    const machine = state.machines[node];
    item.dataset.host = `n${node}`;
    item.className = `${machine.doing}${machine.broker ? "" : " controller"}`;
    const logs = state.partitions.flatMap((partition) => {
      const replica = replicaOn(partition, node);
      const there = other?.partitions.find((one) => one.name === partition.name);
      const differs = other !== undefined && JSON.stringify(replica?.batches) !== JSON.stringify(there && replicaOn(there, node)?.batches);
      return replica ? [drawLog(state, partition, replica, differs ? mark() : "")] : [];
    });
    logs.unshift(...state.quorum.filter((voter) => this.hasQuorum && voter.node === node).map(drawVoter));
    const notes = [isIsolated(state, node) ? "partitioned" : "", machine.full ? "disk full" : ""].filter(Boolean);
    const differs = other !== undefined && other.machines[node]?.doing !== machine.doing;
    const roles = rolesOf(state, machine, node);
    // The button is kept while it says the same, so that it keeps the focus and can be clicked during playback.
    if (!item.firstElementChild) item.append(el("div"), el("div", { class: "logs" }));
    fill(/** @type {HTMLElement} */ (item.firstElementChild), [machine.doing, notes, differs, roles], () => [
      el("button", { type: "button", class: "machine", disabled: !this.choose, title: this.choose ? "Inject a fault" : false,
        onclick: () => this.choose?.({ machine: node }) },
      el("strong", {}, `n${node}`), " ", el("span", { class: "state" }, DOING[machine.doing]),
      notes.length > 0 ? el("span", { class: "wrong" }, notes.join(", ")) : "", differs ? mark() : "", el("span", { class: "quiet" }, roles))]);
    item.lastElementChild?.replaceChildren(...logs);
  }
}

/**
 * A client's current operation, or the result of its last one.
 * @param {Client} client
 */
function statusOf({ name, kind, task, heard }) {
  // A client of a random run describes itself in one sentence, which begins with its name.
  const text = kind ? task : `${name} ${task}`.split(" ").slice(1).join(" ");
  if (text) return `${text[0].toUpperCase()}${text.slice(1, 80)}${text.length > 80 ? " …" : ""}`;
  if (heard === "NONE") return kind.includes("acks=0") ? "Sent, no acknowledgement requested" : "Idle";
  return heard === "" ? "Idle" : heard === "nothing" ? "No response received" : heard;
}

/**
 * @param {State} state
 * @param {Machine} machine
 * @param {number} node
 */
function rolesOf(state, machine, node) {
  const newest = Math.max(...state.quorum_leaders.map(([, epoch]) => epoch));
  const isActive = isRunning(state, node) && state.quorum_leaders.some(([leader, epoch]) => leader === node && epoch === newest);
  return [machine.broker ? "broker" : "", isActive ? "active controller" : machine.controller ? "controller" : ""].filter(Boolean).join(", ");
}

/**
 * Whether a node's messages reach no other node.
 * @param {State} state
 * @param {number} node
 */
function isIsolated(state, node) {
  const isCut = (/** @type {number} */ other) => other === node || state.links.some(({ from, to, fault, only }) =>
    from === `n${node}` && to === `n${other}` && fault === "partition" && !only);
  return state.machines.length > 1 && state.machines.every((_, other) => isCut(other));
}

const mark = () => el("span", { class: "differs", title: "Differs in the other branch" }, "≠");

/**
 * Gives a list so many items, and returns them.
 * @param {HTMLUListElement} list
 * @param {number} count
 */
function grow(list, count) {
  while (list.children.length < count) list.append(el("li"));
  while (list.children.length > count) list.lastElementChild?.remove();
  return /** @type {HTMLElement[]} */ ([...list.children]);
}
