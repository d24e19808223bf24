// The language of lessons and exercises. The page's own text is English.

import { byId, el } from "./parts.js";

/**
 * @typedef {{title: string, text: string, captions: Record<string, string>}} Translation
 * @typedef {{languages: string[], language: string, scenarios: Record<string, Translation>}} Translations
 */

const KEY = "klamm-language";

function stored() {
  try {
    return localStorage.getItem(KEY);
  } catch {
    return null;
  }
}

/** The requested language: from the address, else the last choice, else the browser's. */
export const language = new URLSearchParams(location.search).get("lang") ?? stored() ?? navigator.language;

/**
 * Fills the list of languages. A choice reloads the page.
 * @param {Translations} translations
 */
export function offerLanguages({ languages, language: used }) {
  const list = byId("language", HTMLSelectElement);
  list.replaceChildren(...languages.map((code) => el("option", { value: code, lang: code, selected: code === used }, nameOf(code))));
  list.hidden = languages.length < 2;
  list.addEventListener("change", () => {
    try {
      localStorage.setItem(KEY, list.value);
    } catch { /* The address also has the choice. */ }
    const address = new URL(location.href);
    address.searchParams.set("lang", list.value);
    location.assign(address);
  });
}

/**
 * A language's name in that language. A teacher's file may be named with an invalid code.
 * @param {string} code
 */
function nameOf(code) {
  try {
    return new Intl.DisplayNames([code], { type: "language" }).of(code) ?? code;
  } catch {
    return code;
  }
}

/**
 * Shows the title and the description.
 * @param {string} title
 * @param {string} text
 * @param {[string, string]} languages Of the title and of the text.
 */
export function showHeading(title, text, languages) {
  document.title = `${title} · Klamm`;
  Object.assign(byId("title", HTMLHeadingElement), { textContent: title, lang: languages[0] });
  Object.assign(byId("lead", HTMLParagraphElement), { textContent: text, lang: languages[1] });
}
