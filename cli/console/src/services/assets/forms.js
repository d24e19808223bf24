// Checks a schema or a connector's configuration without leaving its form, so that typed passwords stay.

/**
 * Shows the console's verdict, and each of its messages at the field that it is about.
 * @param {HTMLFormElement} form
 * @returns {Promise<boolean>} whether the form has no errors
 */
async function check(form) {
  const [verdict, button] = [document.getElementById("verdict"), form.querySelector("[data-check]")];
  if (!verdict || !button || !form.reportValidity()) return false;
  for (const field of form.querySelectorAll("[aria-invalid]")) field.removeAttribute("aria-invalid");
  for (const message of form.querySelectorAll(".error")) message.textContent = "";
  verdict.textContent = "Checking…";
  try {
    const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, String(value)]));
    const response = await fetch(button.getAttribute("data-check") ?? "", { method: "POST", body });
    if (response.redirected) throw new Error("your session has ended; log in again in another tab");
    if (!response.ok && response.status !== 422) throw new Error(await response.text());
    // The console has escaped all text in this HTML.
    verdict.innerHTML = await response.text();
  } catch (error) {
    verdict.textContent = `The check has failed: ${error instanceof Error ? error.message : error}`;
    return false;
  }
  for (const item of verdict.querySelectorAll("[data-field]")) mark(form, item);
  const invalid = form.querySelector("[aria-invalid]");
  if (invalid instanceof HTMLElement) invalid.focus(); else verdict.scrollIntoView({ block: "nearest" });
  return verdict.querySelector(".notice.bad") === null;
}

/** @param {HTMLFormElement} form @param {Element} item */
function mark(form, item) {
  const field = form.elements.namedItem(item.getAttribute("data-field") ?? "");
  if (!(field instanceof HTMLElement) || !field.closest(".setting")) return;
  field.setAttribute("aria-invalid", "true");
  field.closest("details")?.setAttribute("open", "");
  field.closest(".setting")?.querySelector(".error")?.append(`${item.lastElementChild?.textContent} `);
}

for (const form of document.forms) {
  form.querySelector("[data-check]")?.addEventListener("click", () => check(form));
  if (!form.hasAttribute("data-checked")) continue;
  let isBusy = false;
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (isBusy) return;
    isBusy = true;
    if (await check(form)) form.submit();
    isBusy = false;
  });
}

export {};
