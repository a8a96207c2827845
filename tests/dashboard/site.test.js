// The first page, storage, the fleet, editing and deleting: each for every persona.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { skep } from "../browser/programs.js";
import { activate, browser, enter, inspect, openView, PERSONAS, sees, visit } from "./browser.js";
import { apply, MARKUP, read, SITE } from "./fixtures.js";
import { deploySite, fillChannel } from "./site.js";

const TASKS = {
  "finds what needs attention": findsProblems,
  "sees the storage": seesStorage,
  "sees the fleet if allowed": seesFleet,
  "sets up a receiver if allowed": setsUpReceiver,
  "edits an object": edits,
  "deletes data": deletes,
};

describe("a site", () => {
  before(() => Promise.all([deploySite(), fillChannel()]));
  after(() => browser.close());
  for (const { name, isAdmin, flags, width } of PERSONAS) {
    // An inspection covers both widths.
    const isFirst = width === PERSONAS[0].width;
    for (const [title, task] of Object.entries(TASKS)) {
      const steps = (/** @type {Page} */ page) =>
        task({
          page,
          isAdmin,
          look: async (view, errors) => isFirst && inspect(page, `${view}-${isAdmin ? "admin" : "editor"}`, errors),
        });
      it(`${name} ${title}`, async () => visit(await skep("dashboard", ...flags), steps, { width }));
    }
  }
});

/** @typedef {{page: Page, isAdmin: boolean, look: (view: string, errors?: number) => Promise<unknown>}} Task */

/** @param {Task} task */
async function findsProblems({ page, isAdmin, look }) {
  await sees(page, ".attention li", "service db of stack shop: keeps crashing: exited with code 3");
  await sees(page, ".groups li", /web.*waiting until db is healthy/);
  assert.match(await skep("stack services shop"), /waiting until db is healthy/);
  assert.deepEqual(await page.locator(".groups h3").allInnerTexts(), isAdmin ? ["shop", "wiki"] : ["shop"]);
  await sees(page, ".attention", /db of stack shop.*web of stack shop/);
  await agreesWithStatus(page, isAdmin ? "" : "stack shop");
  if (isAdmin) await sees(page, ".attention li", "BackupSchedule nightly: its last attempt has failed");
  assert.equal(/wiki|nightly/.test(await answer(page, "overview")), isAdmin);
  await look("overview");
  await activate(page, "link", /service web of stack shop:/);
  await sees(page, ".callout", "db to be healthy");
  await sees(page, "tr", "waiting until db is healthy");
}

/** The crashing container changes its state, so the two may differ for a moment. @param {Page} page @param {string} part */
async function agreesWithStatus(page, part) {
  const deadline = Date.now() + 60_000;
  for (;;) {
    /** @type {{problem: string, remedy: string, code: string}[]} */
    const findings = (await read("status")).attention.findings;
    const expected = findings
      .filter(({ problem }) => problem.includes(part))
      .map(({ problem, remedy, code }) => (problem + remedy + code).replaceAll("`", ""));
    const items = await page.locator(".attention li").allTextContents();
    const shown = items.map((text) => text.replace(/, (critical|warning), for \w+$/, ""));
    if (isDeepStrictEqual(shown, expected) || Date.now() > deadline) return assert.deepEqual(shown, expected);
  }
}

/** @param {Task} task */
async function seesStorage({ page, isAdmin, look }) {
  await openView(page, "Storage");
  await sees(page, "tr", isAdmin ? /orders.*nightly/ : "orders");
  await sees(page, "tr", isAdmin ? /skep-test\/web:v13 pods.*iB1 node/ : "skep-test/web:v12 pods");
  if (isAdmin) {
    await sees(page, "tr", /articles.*No backup/);
    await sees(page, ".card", /Disks.*iB of .*iB/);
  }
  assert.equal(/articles|nightly/.test(await answer(page, "volumes")), isAdmin);
  assert.equal(/usedBytes/.test(await answer(page, "disks")), isAdmin);
  await look("storage");
}

/** @param {Task} task */
async function seesFleet({ page, isAdmin, look }) {
  await sees(page, "h1", "Overview");
  if (!isAdmin) {
    assert.equal(await page.locator("aside a", { hasText: "Fleet" }).count(), 0);
    assert.match(await answer(page, "account", { "skep-site": "0/york" }), /Forbidden/);
    return assert.match(await answer(page, "fleet?channel=0"), /Forbidden/);
  }
  await openView(page, "Fleet");
  const printed = await skep(`fleet status --channel ${SITE}/stores`).catch(({ stdout }) => stdout.trim());
  await sees(page, ".callout", printed.split("\n").at(-1).replaceAll("`", ""));
  await sees(page, ".waves", /1Done.*2Halted.*3Waiting0 of 2 sites/);
  await sees(page, "tr:first-child", `york${MARKUP}Failed`);
  await sees(page, "tr", /leedsHealthyshop.*Healthy0.18.01\/1.* ago/);
  await sees(page, "tr", /bathWaiting.*never/);
  await sees(page, ".causes", `1 failing deployment/till: container till has exited with code 3${MARKUP}york`);
  await sees(page, ".causes", "1 overdue no report in timehull");
  await look("fleet");
  await page.locator(".causes").getByRole("link", { name: "york" }).click();
  await sees(page, ".callout", /A read-only copy of site york, .* old/);
  await openView(page, "Pods");
  await sees(page, "tr", "till-of-york");
  await look("copy");
  await activate(page, "link", "Back to the fleet");
  await sees(page, "h1", "Fleet");
}

/** @param {Task} task */
async function setsUpReceiver({ page, isAdmin, look }) {
  await sees(page, "h1", "Overview");
  if (!isAdmin) {
    assert.equal(await page.locator("aside a", { hasText: "Notifications" }).count(), 0);
    return assert.match(await answer(page, "receivers"), /Forbidden/);
  }
  /** @type {string[]} */
  const paths = [];
  const receiver = createServer((request, response) => response.end(void paths.push(request.url ?? "")));
  await once(receiver.listen(0, "127.0.0.1").unref(), "listening");
  const origin = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (receiver.address()).port}`;
  await openView(page, "Notifications");
  await activate(page, "button", "Add a receiver");
  await enter(page, "Name", "phone");
  await enter(page, "URL", "no-url");
  await activate(page, "button", "Save and send a test");
  await sees(page, "dialog [role=alert]", "url: write a URL");
  await enter(page, "URL", `${origin}/s3cret`);
  await activate(page, "button", "Save and send a test");
  await sees(page, "[role=status]", "A test has arrived at phone.");
  assert.match(paths.join("\n"), /^\/s3cret\?title=.*a\+test/m);
  await sees(page, "tr", `phonentfy${origin}`);
  assert.doesNotMatch(await answer(page, "receivers"), /s3cret/);
  await look("notifications");
  await activate(page, "button", "Remove phone");
  await activate(page, "button", "Remove");
  await sees(page, ".card", "Nobody is told of findings.");
  receiver.close();
}

/** @param {Task} task */
async function edits({ page, look }) {
  await apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "till", namespace: "shop" },
    data: { greeting: "hello", tax: "low" },
  });
  await openObject(page, "configmaps", "till");
  await activate(page, "link", "YAML");
  const text = (await page.getByLabel("YAML").inputValue()).replace("greeting: hello", `greeting: ${MARKUP}`);
  for (const [mistake, message] of Object.entries({
    "a: [": /line \d+/,
    "colour: red": /colour/,
    "binaryData: {no key: eA==}": /Correct these fields.*binaryData/,
  })) {
    await enter(page, "YAML", text + mistake);
    await activate(page, "button", "Save");
    await sees(page, "[role=alert]", message);
    assert.equal(await page.getByLabel("YAML").inputValue(), text + mistake);
  }
  await look("yaml", 1);
  await enter(page, "YAML", text);
  await skep('patch configmap till -n shop -p {"data":{"greeting":"theirs","tax":"high"}}');
  page.once("dialog", (question) => question.accept());
  await page.reload();
  await sees(page, "form", "Unsaved changes");
  await activate(page, "button", "Save");
  await sees(page, "dialog", "data.greeting is nowtheirs");
  await look("conflict");
  assert.equal((await read("get configmap till -n shop")).data.greeting, "theirs");
  await activate(page, "button", "Overwrite");
  await sees(page, "[role=status]", "till is saved.");
  assert.deepEqual((await read("get configmap till -n shop")).data, { greeting: MARKUP, tax: "high" });
}

/** @param {Task} task */
async function deletes({ page, look }) {
  const { uid } = (await read("create configmap archive -n shop")).metadata;
  await apply({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: {
      name: "receipts",
      namespace: "shop",
      ownerReferences: [{ apiVersion: "v1", kind: "ConfigMap", name: "archive", uid }],
    },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Mi" } } },
  });
  await openObject(page, "configmaps", "archive");
  await activate(page, "button", "Delete");
  await sees(page, "dialog", "This deletes the volume receipts");
  await look("delete");
  await activate(page, "button", "Delete");
  await sees(page, "dialog input:invalid:focus");
  await skep("get configmap archive -n shop");
  await enter(page, "Type archive to confirm", "archive");
  await activate(page, "button", "Delete");
  await sees(page, "h1", "Resources");
  await skep("wait pvc/receipts -n shop --for=delete");
}

/** @param {Page} page @param {string} resource @param {string} name */
async function openObject(page, resource, name) {
  await openView(page, "Resources");
  await page.getByLabel("Kind").selectOption(resource);
  await activate(page, "link", name);
  await sees(page, "h1", name);
}

/** The server's answer to a query of the page's user, for all namespaces. @param {Page} page @param {string} query */
async function answer(page, query, more = {}) {
  const token = await page.evaluate(() => localStorage.getItem("skep-token"));
  const headers = { ...more, authorization: `Bearer ${token}` };
  return (await fetch(new URL(`api/${query}`, page.url()), { headers })).text();
}
