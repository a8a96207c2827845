// Drives the dashboard in Chromium. docs/develop/dashboard.md lists the variables.

/** @import { Locator, Page } from "playwright-core" */
import assert from "node:assert/strict";
import axe from "axe-core";
import { launch } from "../browser/programs.js";

const { DASHBOARD_FILES, SCREENSHOTS } = process.env;

const DESKTOP = 1200;
const PHONE = 360;
const TABS_MAX = 300;
const RELOADS_MAX = 3;

/** Who does each task. `flags` are for `skep dashboard`; the test gives `editor` the role `edit` in one namespace. */
export const PERSONAS = [
  { name: "an administrator at a desk", isAdmin: true, flags: [], width: DESKTOP },
  { name: "an administrator with a phone", isAdmin: true, flags: [], width: PHONE },
  { name: "an editor at a desk", isAdmin: false, flags: ["--as", "editor"], width: DESKTOP },
  { name: "an editor with a phone", isAdmin: false, flags: ["--as", "editor"], width: PHONE },
];

export const browser = await launch();

/**
 * Opens a link in a new profile. Script errors, violations of the content security policy and requests to other hosts fail.
 * @param {string} link @param {(page: Page) => Promise<void>} steps
 * @param {{width?: number, provider?: string}} options `provider` is the origin of an identity provider
 */
export async function visit(link, steps, { width = DESKTOP, provider } = {}) {
  const origins = [new URL(link).origin, provider];
  const page = await browser.newPage({ viewport: { width, height: 760 }, locale: "en-GB", ignoreHTTPSErrors: true });
  page.setDefaultTimeout(60_000);
  /** @type {string[]} */
  const faults = [];
  page.on("pageerror", (error) => faults.push(`${error.stack}`));
  page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on("request", (request) => origins.includes(new URL(request.url()).origin) || faults.push(request.url()));
  /** @type {string[]} */
  const unanswered = [];
  page.on("requestfailed", (request) => unanswered.push(`${request.url()}: ${request.failure()?.errorText}`));
  if (DASHBOARD_FILES) {
    await page.route(/\.(js|css)$/, (route) =>
      route.fulfill({ path: `${DASHBOARD_FILES}/${route.request().url().split("/dashboard/")[1]}` }),
    );
  }
  try {
    await page.goto(link);
    // Chromium aborts its requests when the machine gets or loses an interface, such as a pod's.
    const isAborted = () => unanswered.some((line) => line.endsWith(".js: net::ERR_NETWORK_CHANGED"));
    for (let reloads = 0; reloads < RELOADS_MAX && isAborted(); reloads++) {
      unanswered.length = 0;
      await page.reload();
    }
    await steps(page);
    assert.deepEqual(faults, []);
  } catch (error) {
    console.log(page.url(), faults, unanswered, await page.locator("body").innerText());
    throw error;
  } finally {
    await page.close();
  }
}

/** Clicks links by their text, one after the other. @param {Page} page @param {(string | RegExp)[]} names */
export async function follow(page, ...names) {
  for (const name of names) await page.getByRole("link", { name, exact: true }).last().click();
}

/** Waits for a visible element with this text. @param {Page} page @param {string} selector @param {string | RegExp} hasText */
export function sees(page, selector, hasText = "") {
  return page.locator(selector).filter({ hasText, visible: true }).first().waitFor();
}

/** Presses Tab until the element has the focus. @param {Locator} target */
export async function tabTo(target) {
  await target.waitFor();
  for (let presses = 0; presses < TABS_MAX; presses++) {
    const key = await target.evaluate((element) => {
      const position = document.activeElement?.compareDocumentPosition(element);
      return position && (position & Node.DOCUMENT_POSITION_PRECEDING ? "Shift+Tab" : "Tab");
    });
    if (!key) return;
    await target.page().keyboard.press(key);
  }
  assert.fail(`the keyboard does not reach ${target}`);
}

/**
 * Uses a link or button, that of the open dialog if there is one: by keyboard at a desk, by pointer on a phone.
 * @param {Page} page @param {"link" | "button"} role @param {string | RegExp} name
 */
export async function activate(page, role, name) {
  const scope = page.locator("body, dialog[open]").last();
  const target = scope.getByRole(role, { name, exact: true }).last();
  if (page.viewportSize()?.width === PHONE) return target.click();
  await tabTo(target);
  await page.keyboard.press("Enter");
}

/** Opens a view of the menu, which a phone unfolds first. @param {Page} page @param {string} name */
export async function openView(page, name) {
  await page.locator("aside").waitFor();
  const toggle = page.getByRole("button", { name: "Menu", expanded: false });
  if (await toggle.isVisible()) await toggle.click();
  const target = page.locator("aside").getByRole("link", { name, exact: true });
  await tabTo(target);
  await page.keyboard.press("Enter");
  await sees(page, "h1", name);
}

/** Replaces the text of a field by keyboard. @param {Page} page @param {string | RegExp} label @param {string} text */
export async function enter(page, label, text) {
  await tabTo(page.getByLabel(label, { exact: true }).last());
  await page.keyboard.press("Control+A");
  await page.keyboard.insertText(text);
}

/**
 * Checks that the view has no serious finding of axe-core and fits the screen, on a dark phone and a light desktop.
 * @param {Page} page @param {string} name of its screenshots @param {number} errors how many the view should show
 */
export async function inspect(page, name, errors = 0) {
  await page.locator("[aria-busy]").first().waitFor({ state: "detached" });
  const alerts = await page.getByRole("alert").allInnerTexts();
  assert.equal(alerts.length, errors, alerts.join("\n"));
  for (const width of page.viewportSize()?.width === PHONE ? [DESKTOP, PHONE] : [PHONE, DESKTOP]) {
    await page.setViewportSize({ width, height: 760 });
    await page.emulateMedia({ colorScheme: width === PHONE ? "dark" : "light" });
    if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name}-${width}.png`, caret: "initial" });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, `${name} is too wide`);
    assert.deepEqual(await accessibilityFaults(page), [], `${name} at ${width} pixels`);
  }
}

/** @param {Page} page */
async function accessibilityFaults(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  /** @type {axe.Result[]} */
  const found = await page.evaluate(
    'axe.run({ resultTypes: ["violations"], preload: false }).then((all) => all.violations)',
  );
  const serious = found.filter(({ impact }) => impact === "serious" || impact === "critical");
  return serious.flatMap(({ id, nodes }) =>
    nodes.map(({ html, failureSummary }) => `${id}: ${html}: ${failureSummary}`),
  );
}
