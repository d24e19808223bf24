// Small helpers for elements. Text is always text: nothing here reads markup.

/**
 * An element with its attributes and children.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Record<string, string | boolean | (() => void)>} [attributes] Functions listen to clicks; `false` leaves an attribute out.
 * @param {...(Node | string)} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function el(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener("click", value);
    else if (value !== false) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children);
  return element;
}

/**
 * The element of that id, which the page has.
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} kind
 * @returns {T}
 */
export function byId(id, kind) {
  const found = document.getElementById(id);
  if (!(found instanceof kind)) throw new Error(`the page has no ${id}`);
  return found;
}

/**
 * Puts children into an element unless they say the same as before.
 * @param {HTMLElement} element
 * @param {unknown} meaning What they say.
 * @param {() => (Node | string)[]} make
 */
export function fill(element, meaning, make) {
  const key = JSON.stringify(meaning);
  if (element.dataset.key === key) return;
  element.dataset.key = key;
  element.replaceChildren(...make());
}

/**
 * A time of the world in seconds.
 * @param {number} ns
 * @returns {string}
 */
export const seconds = (ns) => `${(ns / 1e9).toFixed(4)} s`;

/**
 * Capitalises a caption that begins with a common word. Names of clients, nodes and settings keep their case.
 * @param {string} text
 */
export const sentence = (text) => text.replace(/^(the|all|an|a(?= (?!(is|was|has|and|stays|survives) ))|but|and|this|it|its|now|no|only|everything|final)(?= )/, (word) => word[0].toUpperCase() + word.slice(1));
