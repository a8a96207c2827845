// The steps that all operations share in the browser.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { skep } from "../../browser/programs.js";
import { activate, inspect, PERSONAS, sees, tabTo, visit } from "../browser.js";

/** @typedef {(typeof PERSONAS)[number]} Persona */

const inspected = new Set();

/** Those whose indexes are in the variable PERSONAS, or else all. */
export function personas() {
  return [...PERSONAS.entries()].filter(([index]) => process.env.PERSONAS?.includes(`${index}`) ?? true);
}

/** @param {Persona} persona @param {string} namespace @param {(page: Page) => Promise<void>} steps */
export async function signedIn({ flags, width }, namespace, steps) {
  await visit(await skep(`dashboard -n ${namespace}`, ...flags), steps, { width });
}

/** `inspect` covers both widths, so once for each view is enough. @param {Page} page @param {string} name */
export async function inspectOnce(page, name, errors = 0) {
  assert.equal(await page.locator("main img").count(), 0, "text has become markup");
  if (!inspected.has(name)) await inspect(page, name, errors);
  inspected.add(name);
}

/** Waits for the plan, and returns it. @param {Page} page */
export async function plan(page) {
  await sees(page, "dialog .callout:is(.idle, .bad)");
  const text = await page.locator("dialog").innerText();
  assert.match(text, /This is the plan/);
  return text;
}

/** Waits for the success of the dialog's action, and closes it. @param {Page} page */
export async function finish(page) {
  await page.locator("dialog .callout.bad, dialog .callout:text-matches('^Done')").waitFor({ timeout: 180_000 });
  assert.match(await page.locator("dialog").innerText(), /^Done/m);
  await close(page);
}

/** @param {Page} page */
export async function close(page) {
  await activate(page, "button", "Close");
  await page.locator("dialog").waitFor({ state: "detached" });
}

/** @param {Page} page @param {string} verb */
export async function confirm(page, verb) {
  await activate(page, "button", verb);
  await finish(page);
}

/** @param {Page} page @param {RegExp} name */
export async function tick(page, name) {
  await tabTo(page.getByRole("checkbox", { name }));
  await page.keyboard.press("Space");
}

/** Opens a file chooser by keyboard. @param {Page} page @param {string} label @param {string | string[]} paths */
export async function choose(page, label, paths) {
  const chooser = page.waitForEvent("filechooser");
  await tabTo(page.getByLabel(label, { exact: true }));
  await page.keyboard.press("Space");
  await (await chooser).setFiles(paths);
}

/** @param {Page} page @param {string} title */
export async function openTab(page, title) {
  await activate(page, "link", title);
  await sees(page, ".tabs [aria-current]", title);
}

/** Changes one text in the tab Files. @param {Page} page @param {string} name @param {(text: string) => string} change */
export async function editText(page, name, change) {
  const choice = page.getByLabel("File", { exact: true });
  await tabTo(choice);
  await choice.selectOption(name);
  const editor = page.getByRole("textbox", { name, exact: true });
  await tabTo(editor);
  await page.keyboard.press("Control+A");
  await page.keyboard.insertText(change(await editor.inputValue()));
}

/** The first link under Addresses. @param {Page} page */
export async function addressOf(page) {
  return (await page.locator("a.address").first().getAttribute("href")) ?? "";
}
