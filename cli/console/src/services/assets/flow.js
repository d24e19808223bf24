// Emphasizes the edges of the node under the pointer or with the focus. It uses a style sheet, because a refresh resets attributes.

const sheet = new CSSStyleSheet();
document.adoptedStyleSheets = [sheet];

/** @param {Event} event */
function emphasize({ target }) {
  const node = target instanceof Element ? target.closest("[data-node]")?.getAttribute("data-node") : null;
  const edges = `.edge[data-ends~="${Number(node)}"]`;
  sheet.replaceSync(node ? `#graph ${edges} { color: var(--ink); stroke-width: 2; } #graph .edge:not(${edges}) { opacity: .3; }` : "");
}

addEventListener("pointerover", emphasize);
addEventListener("focusin", emphasize);

export {};
