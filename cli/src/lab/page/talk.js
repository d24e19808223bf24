// Messages to whoever plays the worlds: the program that serves this page, or a module in the browser itself.

/**
 * @typedef {{id: number, broker: boolean, controller: boolean, life: number, doing: "serves" | "loads" | "stands" | "down" | "dark",
 *   cut_off: boolean, full: boolean}} Machine
 * @typedef {[base: number, end: number, epoch: number, names: string[]]} Batch
 * @typedef {{node: number, start: number, end: number, synced_end: number, high_watermark: number, epoch: number, leads: boolean,
 *   batches: Batch[]}} Replica
 * @typedef {{name: string, internal: boolean, committed_end: number, isr: number[], replicas: Replica[], settings: string[], lost: string[],
 *   removed: {node: number, batch: Batch, truncated: boolean}[], groups?: Record<string, number>,
 *   notes?: Record<number, {records: Record<number, Note>, compacted: boolean, stable: number | null}>}} Partition
 * @typedef {{tombstone: boolean, transaction?: [id: string, epoch: number, outcome: "open" | "committed" | "aborted" | "marker"]}} Note
 * @typedef {{node: number, role: string, epoch: number | null, voted: number | null, high_watermark: number, batches: Batch[]}} Voter
 * @typedef {{from: string, to: string, fault: "partition" | "refused" | "held" | "slow", only: "broker" | "controller" | null}} LinkFault
 * @typedef {{name: string, from: string, to: string, sent: number, arrives: number | null, text: string, records: string[],
 *   answer: boolean, error: boolean, quiet: boolean}} Message
 * @typedef {{name: string, kind: string, task: string, heard: string, leaders: [string, number][],
 *   sent: [name: string, acknowledged: boolean][], read: string[], epoch: number | null}} Client
 * @typedef {{event: number, ns: number, hash: string, machines: Machine[], partitions: Partition[], messages: Message[],
 *   clients: Client[], links: LinkFault[], quorum: Voter[], quorum_leaders: [node: number, epoch: number][]}} State
 * @typedef {{event: number, ns: number, node: number | null, partition: string | null,
 *   kind: "step" | "fault" | "fate" | "change", text: string}} Remark
 * @typedef {{code: string, sentence: string, ns: number, promise: boolean}} Failure
 * @typedef {{event: number, ns: number, kind: "start" | "script" | "client" | "cluster" | "fault" | "repair" | "loss" | "goal" | "end", text: string,
 *   line: {number: number, text: string, comment: string} | null}} Step
 * @typedef {{kind: "safe" | "allowed" | "violation" | "stopped", headline: string, detail: string, lost: string[]}} Verdict
 * @typedef {{steps: Step[], verdict: Verdict, actions: string[], start: number | null, audit: number | null, events: number, end_ns: number, remarks: Remark[], left_out: number, failure: Failure | null,
 *   strikes: [number, string][], goals: (number | null)[], moments: [string, number][]}} World
 * @typedef {{first: [Remark | null, Remark | null], endings: [string, string | null, string | null][]}} Difference
 * @typedef {{title: string, text: string, scenario?: string}} About
 * @typedef {{states: State[], link: string, frames?: State[][]}} Present
 * @typedef {Present & {worlds: World[], about: About, difference: Difference | null, same?: boolean | null}} Everything
 * @typedef {{scenarios: {name: string, area: string, title: string, flaws: string[]}[], flaws: string[],
 *   exercises: {name: string, week: number, title: string, points: number}[]}} List
 */

/** This page's own worlds: another window has others. */
const page = crypto.getRandomValues(new Uint32Array(2)).join("-");

/** @type {Worker | null} */
let worker = null;
/** @type {((text: string) => void)[]} */
const waiting = [];

/**
 * The text that answers a text.
 * @param {string} message
 * @returns {Promise<string>}
 */
async function exchange(message) {
  const module = document.body.dataset.module;
  if (module) {
    if (!worker) {
      worker = new Worker(new URL("worker.js", import.meta.url), { type: "module" });
      worker.addEventListener("message", (event) => waiting.shift()?.(event.data));
      worker.postMessage(new URL(module, document.baseURI).href);
    }
    const asked = worker;
    return new Promise((resolve) => { waiting.push(resolve); asked.postMessage(message); });
  }
  const headers = { "Content-Type": "application/json" };
  const answer = await fetch(`ask?page=${page}`, { method: "POST", headers, body: message });
  if (!answer.ok) throw new Error((await answer.text()).trim());
  return answer.text();
}

/**
 * The answer to a message.
 * @template T
 * @param {Record<string, unknown>} message
 * @returns {Promise<T>}
 */
export async function ask(message) {
  let text;
  try {
    text = await exchange(JSON.stringify(message));
  } catch (error) {
    if (error instanceof TypeError) throw new Error("klamm lab is not responding: start it again, then reload this page");
    throw error;
  }
  const answer = JSON.parse(text);
  if (answer.error) throw new Error(answer.error);
  return answer;
}
