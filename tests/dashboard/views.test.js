// Every view of the dashboard, in Chromium, on a cluster with the objects of cluster.yaml.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { skep } from "../browser/programs.js";
import { browser, follow, inspect, sees, visit } from "./browser.js";

const WEB_POD = /^web-\w+-\w+$/;

/** @param {(page: Page) => Promise<void>} steps */
function signedIn(steps, command = "dashboard") {
  return async () => visit(await skep(command), steps);
}

describe("the dashboard", () => {
  after(() => browser.close());
  it("signs in once with a link, and out", signsIn);
  it("serves the manual with search, out of reach of the token", signedIn(searchesManual));
  it("says why a pod is pending", signedIn(explainsPending));
  it("merges, follows and filters logs, as text", signedIn(showsLogs));
  it("runs a shell and an editor", signedIn(runsShell));
  it("lists any kind, and hides the values of Secrets", signedIn(listsResources));
  it("offers a reader only what the role allows", signedIn(obeysRoles, "dashboard --as reader"));
  it("shows usage and what fills the nodes, in under 200 KB", signedIn(showsUsage));
  it("keeps its content while the server is away", signedIn(survivesOutage));
  it("follows a rollout, scales, and names the author", signedIn(followsRollout));
});

async function signsIn() {
  const link = await skep("dashboard");
  await visit(link, async (page) => {
    await sees(page, "h1", "Overview");
    assert.doesNotMatch(page.url(), /code/);
    await page.reload();
    await page.getByRole("button", { name: "Sign out" }).click();
    await sees(page, "h1", "Sign in");
    assert.equal(await skep("user sessions -o json"), "[]");
    assert.equal(await page.evaluate(() => localStorage.length), 0);
  });
  await visit(link, (page) => sees(page, "[role=alert]", "was used already"));
  assert.equal((await fetch(new URL("api/nodes", link))).status, 401);
  assert.match((await fetch(link)).headers.get("content-security-policy") ?? "", /default-src 'none'/);
}

/** @param {Page} page */
async function searchesManual(page) {
  const link = await page.getByRole("link", { name: "Manual" }).getAttribute("href");
  await page.goto(new URL(`${link}`, page.url()).href);
  assert.equal(await page.evaluate(() => origin), "null");
  await sees(page, "nav a", "Troubleshooting");
  await page.keyboard.press("/");
  await page.getByRole("searchbox").pressSequentially("most servers lost");
  await follow(page, /Recovery » Most servers are lost/);
  await sees(page, "pre", "skep server recover");
  assert.equal((await fetch(new URL("absent.html", page.url()))).status, 404);
}

/** @param {Page} page */
async function explainsPending(page) {
  await follow(page, "trainer");
  await sees(page, ".callout", /Waiting for.*cpu/);
  await inspect(page, "pending");
  await follow(page, "Events");
  await sees(page, "tr", "FailedScheduling");
  await page.keyboard.press("5");
  await sees(page, "tr", "deployment/web");
  await inspect(page, "events");
  await page.keyboard.type("/no such text");
  await sees(page, ".empty", "No events found.");
}

/** @param {Page} page */
async function showsLogs(page) {
  await follow(page, "Workloads");
  await sees(page, "tr", /Available.*2\/2/);
  await inspect(page, "workloads");
  await follow(page, "web", "Logs");
  await sees(page, ".log > :nth-child(2)", "<i>started</i> web-");
  await skep("exec deployment/web -- dd if=/www/health of=/proc/1/fd/1");
  await sees(page, ".log > :nth-child(3)", / ok$/);
  await inspect(page, "logs");
  await page.getByLabel("Filter").fill("STARTED");
  assert.equal(await page.locator(".log > :visible").count(), 2);
}

/** @param {Page} page */
async function runsShell(page) {
  await follow(page, "Pods");
  await sees(page, "tr", "Running");
  await inspect(page, "pods");
  await follow(page, WEB_POD, "Terminal");
  await page.getByRole("button", { name: "Start a shell" }).click();
  await sees(page, ".terminal", "/ #");
  await page.keyboard.type("ls; busybox vi /tmp/note; echo $((6 * 7)) $(cat /tmp/note)\n");
  await sees(page, ".terminal", "/tmp/note 1/1");
  await page.keyboard.type("iedited");
  await page.keyboard.press("Escape");
  await sees(page, ".terminal", "- /tmp/note [Modified]");
  await page.keyboard.type("ZZ");
  await sees(page, ".terminal", "42 edited");
  await inspect(page, "terminal");
  await page.keyboard.type("exit 3\n");
  await sees(page, "[role=status]", /exit code.*3/);
}

/** @param {Page} page */
async function listsResources(page) {
  await follow(page, "Resources");
  await page.getByLabel("Kind").selectOption("secrets");
  await sees(page, "tr", /database.*Opaque/);
  await inspect(page, "resources");
  await follow(page, "database");
  await sees(page, "pre", /password: +9 bytes/);
  assert.doesNotMatch(await page.content(), /swordfish|c3dvcmRmaXNo|JSON/);
  await follow(page, "YAML");
  await page.getByRole("button", { name: "Show the values" }).click();
  const editor = page.getByLabel("YAML");
  await editor.fill(`${await editor.inputValue()}stringData: {password: marlin}`);
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  await page.getByRole("button", { name: "Save" }).click();
  await sees(page, "[role=status]", "database is saved.");
  assert.equal(atob(await skep("get secret database -o jsonpath={.data.password}")), "marlin");
}

/** @param {Page} page */
async function obeysRoles(page) {
  await sees(page, ".groups li", "trainer");
  await inspect(page, "reader");
  await follow(page, "Pods", WEB_POD, "JSON");
  await sees(page, "pre", '"kind": "Pod"');
  await sees(page, "h1", WEB_POD);
  assert.deepEqual(await page.locator("main button, .tabs a").allInnerTexts(), [
    "Summary",
    "Logs",
    "Events",
    "Changes",
    "YAML",
    "JSON",
  ]);
  await page.goto(new URL("#/nodes", page.url()).href);
  await sees(page, "[role=alert]", /reader.*cannot list/);
  const headers = { authorization: `Bearer ${await page.evaluate(() => localStorage.getItem("skep-token"))}` };
  for (const query of ["describe?kind=secrets&name=database", "changes?seconds=60", "usage?kind=nodes", "summary"]) {
    assert.equal((await fetch(new URL(`api/${query}`, page.url()), { headers })).status, 403, query);
  }
}

/** @param {Page} page */
async function showsUsage(page) {
  await sees(page, ".chart");
  await inspect(page, "overview");
  const entries = await page.evaluate(() => performance.getEntries().map((entry) => entry.toJSON()));
  const files = entries.filter(({ name }) => /\/dashboard\/(?!api\/)/.test(name));
  const bytes = files.reduce((sum, { decodedBodySize }) => sum + decodedBodySize, 0);
  assert.ok(bytes > 20_000 && bytes < 200_000, `${bytes} bytes`);
  await follow(page, "Applications");
  await sees(page, ".empty", /No applications found/);
  await skep("app add shop --git http://127.0.0.1:1/shop.git --wait=false");
  await sees(page, "tbody tr", /shop.*Empty.*Unreachable/);
  await inspect(page, "applications");
  await follow(page, "Nodes");
  await sees(page, ".gauge", /CPU.*Requested300mUsed\d/);
  await inspect(page, "nodes");
  await page.locator(".card a").first().click();
  await confirm(page, "Cordon");
  await confirm(page, "Uncordon");
  await sees(page, ".chart");
}

/** @param {Page} page */
async function followsRollout(page) {
  await follow(page, "Workloads", "web");
  await sees(page, ".badge", "Available");
  await skep("set image deployment/web main=skep-test/web:v2");
  await sees(page, ".card", /Rolling out.*web:v2.*web:v1/);
  const held = await page.locator("tr", { hasText: "Not ready" }).getByRole("link", { name: WEB_POD }).innerText();
  await inspect(page, "rollout");
  await confirm(page, "Scale", "1");
  await skep(`exec ${held} -- touch /tmp/go`);
  await sees(page, ".card", /Available1\/1.*web:v2/);
  await follow(page, "Changes");
  await sees(page, "article", /changed by .*\(dashboard\)spec.replicas: 2 1/);
  await page.locator("article", { hasText: "containers[main].image" }).locator("summary").first().click();
  await sees(page, "details[open]", `pod/${held} created`);
  await inspect(page, "changes");
  await confirm(page, "Restart");
  await sees(page, "article:first-child", "restartedAt");
  await sees(page, "details[open]", `pod/${held} created`);
}

/** @param {Page} page */
async function survivesOutage(page) {
  await follow(page, "trainer");
  await sees(page, "h1", "trainer");
  await page.context().setOffline(true);
  await skep("label pod trainer seen=later");
  await sees(page, "[role=status]", "Offline");
  await sees(page, "h1", "trainer");
  await page.context().setOffline(false);
  await sees(page, "pre", "seen=later");
  await confirm(page, "Delete");
  await skep("wait pod/trainer --for=delete");
}

/** Runs an action through its dialog. @param {Page} page @param {string} name */
async function confirm(page, name, replicas = "") {
  await page.getByRole("button", { name, exact: true }).click();
  if (replicas) await page.getByLabel("Replicas").fill(replicas);
  await page.getByRole("dialog").getByRole("button", { name }).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}
