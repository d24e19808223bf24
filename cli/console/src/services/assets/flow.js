// Zooms the graph, and emphasizes the edges of the node under the pointer or with the focus. It uses style sheets, because a refresh resets attributes.

const sheet = new CSSStyleSheet();
const zoomSheet = new CSSStyleSheet();
document.adoptedStyleSheets = [sheet, zoomSheet];

const PADDING = 36;
/** Relative to the size at which the graph's width fits. */
let zoom = 1;

/** A factor of 0 fits the width again. @param {number} factor */
function resize(factor) {
  const graph = document.getElementById("graph");
  const canvas = graph?.firstElementChild;
  if (!graph || !(canvas instanceof HTMLElement)) return;
  const fitting = Math.min(1, (graph.clientWidth - PADDING) / parseFloat(canvas.style.getPropertyValue("--width")));
  const [before, x, y] = [zoom, graph.scrollLeft + graph.clientWidth / 2, graph.scrollTop + graph.clientHeight / 2];
  zoom = factor ? Math.min(Math.max(zoom * factor, 0.05), 2 / fitting) : 1;
  zoomSheet.replaceSync(`#graph .canvas { zoom: ${fitting * zoom}; }`);
  if (zoom !== before) graph.scrollTo(x * zoom / before - graph.clientWidth / 2, y * zoom / before - graph.clientHeight / 2);
}

addEventListener("click", ({ target }) => {
  if (target instanceof HTMLElement && target.dataset.zoom) resize(Number(target.dataset.zoom));
});
addEventListener("wheel", (event) => {
  if (!event.ctrlKey || !(event.target instanceof Element) || !event.target.closest("#graph")) return;
  event.preventDefault();
  resize(Math.exp(-event.deltaY / 400));
}, { passive: false });
addEventListener("resize", () => resize(1));
new MutationObserver(() => resize(1)).observe(document.body, { subtree: true, childList: true, attributeFilter: ["style"] });
resize(1);

/** @param {Event} event */
function emphasize({ target }) {
  const node = target instanceof Element ? target.closest("[data-node]")?.getAttribute("data-node") : null;
  const edges = `.edge[data-ends~="${Number(node)}"]`;
  sheet.replaceSync(node ? `#graph ${edges} { color: var(--ink); stroke-width: 2; } #graph .edge:not(${edges}) { opacity: .3; }` : "");
}

addEventListener("pointerover", emphasize);
addEventListener("focusin", emphasize);

export {};
