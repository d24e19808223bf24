// A replica's log as a row of records, and the summary of a partition.

import { el } from "./parts.js";

/** @import { Batch, Note, Partition, Replica, State, Voter } from "./talk.js" */
/** @typedef {{name: string, base: number, end: number, epoch: number}} Cell */

/** The number of epoch colours in the style sheet. */
const EPOCHS = 6;
/** The most records in the row of one log, and in its row of removed records. */
const [CELLS_MAX, REMOVED_MAX] = [14, 6];
/** The most names in the cell of one batch. */
const JOINED_MAX = 6;
/** The most lost records that a summary names. */
const LOST_MAX = 8;

/**
 * @param {State} state
 * @param {number} node
 */
export const isRunning = (state, node) => !["down", "dark"].includes(state.machines[node].doing);

/**
 * The running replica that leads in the highest epoch, unless another replica knows a higher epoch.
 * @param {State} state
 * @param {Partition} partition
 * @returns {Replica | undefined}
 */
export function leaderOf(state, partition) {
  const newest = Math.max(...partition.replicas.map((replica) => replica.epoch));
  return partition.replicas.find((replica) => replica.leads && replica.epoch === newest && isRunning(state, replica.node));
}

/**
 * A node's replica. A member of the ISR that has not opened its log yet has an empty one.
 * @param {Partition} partition
 * @param {number} node
 * @returns {Replica | undefined}
 */
export function replicaOn(partition, node) {
  const empty = { node, start: 0, end: 0, synced_end: 0, high_watermark: 0, epoch: -1, leads: false, batches: [] };
  return partition.replicas.find((replica) => replica.node === node) ?? (partition.isr.includes(node) ? empty : undefined);
}

/**
 * One cell for each record if all of them have names; otherwise one for the batch.
 * @param {Batch} batch
 * @returns {Cell[]}
 */
function cellsOf([base, end, epoch, names]) {
  if (names.length === end - base) return names.map((name, index) => ({ name, base: base + index, end: base + index + 1, epoch }));
  // Compaction leaves gaps in a batch, and of a large batch only the first names are known.
  const name = names.length > 0 && names.length <= JOINED_MAX ? names.join(" ") : end - base > 1 ? `${names[0] ?? ""} ×${end - base}`.trim() : "·";
  return [{ name, base, end, epoch }];
}

/**
 * @param {Cell} cell
 * @param {string[]} classes
 * @param {string} status
 * @param {Note} [note]
 */
function drawCell({ name, base, end, epoch }, classes, status, note) {
  if (note?.transaction) {
    const [id, producerEpoch, outcome] = note.transaction;
    const label = `${name}: offset ${base}, transactional id ${id}, producer epoch ${producerEpoch}, ${outcome}`;
    return el("li", { class: ["cell transactional", outcome, ...classes].join(" "), title: label, "aria-label": label },
      el("b", {}, name), el("small", {}, outcome), el("small", {}, id), el("small", {}, `epoch ${producerEpoch}`));
  }
  if (note?.tombstone) [name, status] = [`${name} ∅`, `tombstone, ${status}`];
  const title = `${name}: offset ${base}${end > base + 1 ? ` to ${end - 1}` : ""}, epoch ${epoch}, ${status}`;
  const all = ["cell", `e${Math.max(epoch, 0) % EPOCHS}`, ...classes].filter(Boolean);
  return el("li", { class: all.join(" "), title, "aria-label": title }, el("b", {}, name), el("small", {}, `${base} · e${epoch}`));
}

/**
 * @param {State} state
 * @param {Partition} partition
 * @param {Replica} replica
 * @returns {[string, string]} The class and the label.
 */
function roleOf(state, partition, replica) {
  if (!isRunning(state, replica.node)) return ["offline", "Offline"];
  if (!replica.leads) return ["follower", "Follower"];
  return leaderOf(state, partition)?.node === replica.node ? ["leader", "★ Leader"] : ["stale", "☆ Stale leader"];
}

/**
 * A replica's log.
 * @param {State} state
 * @param {Partition} partition
 * @param {Replica} replica
 * @param {Node | string} mark Follows the role.
 * @returns {HTMLElement}
 */
export function drawLog(state, partition, replica, mark) {
  const [role, label] = roleOf(state, partition, replica);
  const isLost = (/** @type {Cell} */ cell) => partition.lost.includes(cell.name);
  const cells = replica.batches.flatMap(cellsOf).slice(-CELLS_MAX);
  const notes = partition.notes?.[replica.node];
  /** What is drawn, and its place among the offsets. @type {[number, HTMLElement][]} */
  const placed = cells.map((cell) => {
    const [isSynced, isCommitted] = [cell.end <= replica.synced_end, cell.end <= replica.high_watermark];
    const status = [isSynced ? "synced" : "not synced", isLost(cell) ? "lost" : isCommitted ? "committed" : "not committed"];
    return [cell.end - 0.5, drawCell(cell, [isSynced ? "" : "unsynced", isLost(cell) ? "lost" : ""], status.join(", "), notes?.records[cell.base])];
  });
  const isComplete = notes?.compacted && !Object.keys(notes.records).some((offset) => Number(offset) < cells[0]?.base);
  if (notes?.compacted) placed.push(...gaps(cells, isComplete ? replica.start : cells[0].base, replica.end));
  for (const [group, offset] of Object.entries(role === "leader" ? partition.groups ?? {} : {})) {
    placed.push([offset, drawOffset("flag group", `group ${group}`, `Committed offset of ${group}:`, offset)]);
  }
  if (typeof notes?.stable === "number") placed.push([notes.stable, drawOffset("flag stable", "LSO", "Last stable offset", notes.stable)]);
  placed.push([replica.high_watermark, drawOffset("watermark", "HW", "High watermark", replica.high_watermark)]);
  const row = placed.sort(([one], [other]) => one - other).map(([, item]) => item);
  if (!isComplete && (cells[0]?.base ?? replica.end) > replica.start) row.unshift(el("li", { class: "more", title: "Older records are not shown" }, "…"));
  if (cells.length === 0) row.push(el("li", { class: "more" }, "empty"));

  const removedRow = (/** @type {boolean} */ isTruncated, /** @type {string} */ heading) => {
    const removed = partition.removed.filter(({ node, truncated }) => node === replica.node && truncated === isTruncated);
    const drawn = removed.flatMap(({ batch }) => cellsOf(batch)).slice(-REMOVED_MAX)
      .map((cell) => drawCell(cell, [isLost(cell) ? "lost" : "removed"], `${heading.toLowerCase()}${isLost(cell) ? ", lost" : ""}`));
    return drawn.length > 0 ? el("ol", { class: "gone" }, el("li", { class: "more" }, heading), ...drawn) : "";
  };
  const inSync = partition.isr.includes(replica.node);
  const summary = `${partition.name}: offsets ${replica.start} to ${replica.end}, high watermark ${replica.high_watermark}`;
  return el("section", { class: `log ${role}`, "aria-label": summary },
    el("p", {}, el("strong", {}, partition.name), el("span", { class: "role" }, label),
      replica.epoch >= 0 && role !== "offline" ? el("span", { class: "quiet", title: `Leader epoch ${replica.epoch}` }, `e${replica.epoch}`) : "", mark,
      partition.name.startsWith("__cluster_metadata") ? "" : el("span", { class: inSync ? "isr" : "isr out" }, inSync ? "in ISR" : "not in ISR")),
    el("ol", {}, ...row), removedRow(true, "Truncated"), removedRow(false, "Gone after restart"));
}

/**
 * @param {string} classes
 * @param {string} label
 * @param {string} title
 * @param {number} offset
 */
const drawOffset = (classes, label, title, offset) => el("li", { class: classes, title: `${title} ${offset}` }, el("small", {}, `${label} ${offset}`));

/**
 * The offsets that compaction has removed.
 * @param {Cell[]} cells
 * @param {number} start
 * @param {number} end
 * @returns {[number, HTMLElement][]}
 */
function gaps(cells, start, end) {
  const between = [start, ...cells.map((cell) => cell.end)].map((from, index) => [from, (cells[index]?.base ?? end) - 1]);
  return between.filter(([from, to]) => from <= to).map(([from, to]) => [to + 0.5,
    el("li", { class: "cell gap", title: "Removed by compaction" }, el("small", {}, "removed"), el("small", {}, from < to ? `${from}–${to}` : `${from}`))]);
}

/**
 * A controller's part in the quorum, and the end of its metadata log.
 * @param {Voter} voter
 * @returns {HTMLElement}
 */
export function drawVoter({ role, epoch, voted, high_watermark: watermark, batches }) {
  const cells = batches.flatMap(cellsOf);
  const row = cells.map((cell) => drawCell(cell, [], cell.end <= watermark ? "committed" : "not committed"));
  row.splice(cells.filter((cell) => cell.end <= watermark).length, 0, drawOffset("watermark", "HW", "High watermark", watermark));
  const label = role === "leader" ? "★ Leader" : role.startsWith("prospective") ? "Asks for pre-votes" : `${role[0].toUpperCase()}${role.slice(1)}`;
  return el("section", { class: `log voter ${["leader", "follower", "offline"].includes(role) ? role : "stale"}`, "aria-label": "Metadata log" },
    el("p", {}, el("strong", {}, "Metadata"), el("span", { class: "role" }, label)),
    el("p", {}, epoch === null ? "" : el("strong", {}, `Quorum epoch ${epoch}`), voted === null ? "" : `voted for n${voted}`),
    el("ol", {}, el("li", { class: "more" }, "…"), ...row));
}

/**
 * A record's name outside a log.
 * @param {string} name
 * @param {boolean} isLost
 * @param {string} [suffix]
 */
export const chip = (name, isLost, suffix = "") =>
  el("span", { class: isLost ? "chip lost" : "chip", title: isLost ? `${name} is lost` : false }, name, suffix);

/**
 * The leader, ISR, settings and lost records of a partition.
 * @param {State} state
 * @param {Partition} partition
 * @returns {HTMLElement}
 */
export function drawSummary(state, partition) {
  const leader = leaderOf(state, partition);
  const fact = (/** @type {string} */ name, /** @type {string} */ value) => el("span", {}, `${name} `, el("strong", {}, value));
  const isr = [...partition.isr].sort().map((node) => `n${node}`).join(", ");
  const lost = partition.lost.slice(0, LOST_MAX).map((name) => chip(name, true));
  return el("li", {}, el("strong", {}, partition.name), fact("Leader", leader ? `n${leader.node}` : "none"),
    leader ? fact("Epoch", String(leader.epoch)) : "", fact("ISR", `{${isr}}`),
    lost.length > 0 ? el("span", { class: "wrong" }, "Lost ", ...lost, partition.lost.length > LOST_MAX ? " …" : "") : "",
    el("span", { class: "quiet" }, partition.settings.join(", ")));
}
