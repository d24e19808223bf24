// The dialog that injects a fault into a node or a message.

import { byId, el } from "./parts.js";
import { hostName } from "./picture.js";

/** @import { Machine, State } from "./talk.js" */
/** @import { Target } from "./picture.js" */

export const dialog = byId("choice", HTMLDialogElement);

/**
 * The actions for a node, each with its label.
 * @param {Machine} machine
 * @param {string} name
 * @returns {[string, string][]}
 */
function nodeActions(machine, name) {
  const runs = machine.doing !== "down" && machine.doing !== "dark";
  /** @type {[string, string][]} */
  const actions = runs
    ? [[`kill ${name}`, "Kill the process (the page cache survives)"], [`power-off ${name}`, "Cut the power (unsynced data may be lost)"],
      machine.doing === "stands" ? [`resume ${name}`, "Resume the process"] : [`pause ${name}`, "Pause the process"]]
    : [[`start ${name}`, "Start the node"]];
  actions.push(machine.cut_off ? [`reconnect ${name}`, "Heal the network partition"] : [`cut-off ${name}`, "Partition it from the other nodes"]);
  actions.push(machine.full ? [`free-disk ${name}`, "Free disk space"] : [`fill-disk ${name}`, "Fill the disk"]);
  return actions;
}

/**
 * Opens the dialog.
 * @param {Target} target
 * @param {State} state
 * @param {boolean} isBranch Whether "in a new branch" is ticked at first.
 * @param {(strike: string, isBranch: boolean) => void} act
 */
export function offerActions(target, state, isBranch, act) {
  let [title, text] = ["", ""];
  /** @type {[string, string][]} */
  let actions;
  if ("machine" in target) {
    title = `n${target.machine}`;
    actions = nodeActions(state.machines[target.machine], title);
  } else {
    const { message } = target;
    title = message.text;
    text = `From ${hostName(state, message.from)} to ${hostName(state, message.to)}${message.records.length > 0 ? `, with ${message.records.join(", ")}` : ""}`;
    actions = [[`lose ${message.name}`, "Drop it and close the connection"],
      message.arrives === null ? [`release ${message.name}`, "Release it"] : [`hold ${message.name}`, "Hold it, and all later messages on this connection"]];
  }
  const beside = el("input", { type: "checkbox", id: "beside", checked: isBranch });
  const close = () => dialog.close();
  dialog.replaceChildren(el("h2", { id: "choice-title" }, title), text ? el("p", { class: "quiet" }, text) : "",
    ...actions.map(([strike, label]) => el("button", { type: "button", "data-strike": strike,
      onclick: () => { close(); act(strike, beside.checked); } }, label)),
    el("label", { class: "tick" }, beside, "In a new branch, to compare both runs"),
    el("button", { type: "button", class: "plain", onclick: close }, "Cancel"));
  dialog.showModal();
}
