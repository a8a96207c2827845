// Drives the dashboard in Chromium. docs/develop/dashboard.md lists the variables.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { launch } from "../browser/programs.js";

const { DASHBOARD_FILES, SCREENSHOTS } = process.env;

export const browser = await launch();

/**
 * Opens a link in a new profile. Script errors, violations of the content security policy and requests to other hosts fail.
 * @param {string} link @param {(page: Page) => Promise<void>} steps
 */
export async function visit(link, steps) {
  const page = await browser.newPage({ viewport: { width: 1200, height: 760 }, locale: "en-GB" });
  page.setDefaultTimeout(60_000);
  /** @type {string[]} */
  const faults = [];
  page.on("pageerror", (error) => faults.push(`${error.stack}`));
  page.on("console", (message) => /Content Security|Trusted/.test(message.text()) && faults.push(message.text()));
  page.on("request", (request) => request.url().startsWith(new URL(link).origin) || faults.push(request.url()));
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

/** Checks that the view shows no error and fits a phone, and takes its screenshots. @param {Page} page @param {string} name */
export async function inspect(page, name) {
  await page.locator("[aria-busy]").first().waitFor({ state: "detached" });
  assert.deepEqual(await page.getByRole("alert").allInnerTexts(), []);
  for (const width of [360, 1200]) {
    await page.setViewportSize({ width, height: 760 });
    await page.emulateMedia({ colorScheme: width === 360 ? "dark" : "light" });
    if (SCREENSHOTS) await page.screenshot({ path: `${SCREENSHOTS}/${name}-${width}.png`, caret: "initial" });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width, `${name} is too wide`);
  }
}
