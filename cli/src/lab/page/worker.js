// The simulator as a module beside the page: it computes here, so that the page goes on moving. The first message is the module's
// address, all others are for the simulator.

/** @typedef {{memory: WebAssembly.Memory, room: (bytes: number) => number, answer: () => number}} Simulator */

/** @type {Promise<Simulator> | null} */
let simulator = null;

/**
 * @param {Simulator} module
 * @param {string} message
 * @returns {string}
 */
function answer(module, message) {
  const bytes = new TextEncoder().encode(message);
  const at = module.room(bytes.length);
  new Uint8Array(module.memory.buffer, at, bytes.length).set(bytes);
  const start = module.answer();
  // The memory may have grown, and the text ends with a zero.
  const memory = new Uint8Array(module.memory.buffer);
  return new TextDecoder().decode(memory.subarray(start, memory.indexOf(0, start)));
}

addEventListener("message", async (event) => {
  if (!simulator) {
    simulator = fetch(event.data).then((found) => found.arrayBuffer()).then((bytes) => WebAssembly.instantiate(bytes, {}))
      .then(({ instance }) => /** @type {Simulator} */ (/** @type {unknown} */ (instance.exports)));
    return;
  }
  try {
    postMessage(answer(await simulator, event.data));
  } catch (error) {
    // A panic ends the module.
    postMessage(JSON.stringify({ error: `the simulator stopped; reload the page: ${error}` }));
  }
});
