// An administrator's tasks: backups, a drain and an invitation. An editor is offered none of them.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { skep } from "../../browser/programs.js";
import { activate, browser, enter, openView, sees } from "../browser.js";
import { answers, createNamespace, deployIn, directoryWith, shop } from "./site.js";
import { confirm, editText, finish, inspectOnce, openTab, personas, plan, signedIn, tick } from "./steps.js";

const URL = "http://127.0.0.1:8300/";
const directory = directoryWith({
  "compose.yaml": shop(8300),
  ".env": "WORD=hello",
  "conf/motd": "",
  "data/photo": "old",
});

describe("the site's tasks", () => {
  before(prepare);
  after(() => browser.close());
  for (const [, persona] of personas()) {
    it(`serve ${persona.name}`, () =>
      signedIn(persona, "store", async (page) => {
        for (const task of persona.isAdmin
          ? [setsUpBackups, restores, editsAfterwards, undoesMigration, drains, invites]
          : [isOfferedNothing])
          await task(page);
      }));
  }
});

async function prepare() {
  await createNamespace("store");
  deployIn(directory, ["--wait", "store"]);
}

/** @param {Page} page */
async function setsUpBackups(page) {
  if (await skep("get backupschedules -o name")) return;
  await openView(page, "Backups");
  await activate(page, "button", "Set up backups");
  await enter(page, "Directory", directoryWith({}));
  await enter(page, "Password", "swordfish");
  await enter(page, "The same again", "swordfish");
  await inspectOnce(page, "backups-set-up");
  await activate(page, "button", "Back up now and nightly");
  await sees(page, ".output", "made and checked");
  await finish(page);
}

/** @param {Page} page */
async function restores(page) {
  await skep("stack exec store web sh -c", "echo 42 > /srv/rows/count");
  await openView(page, "Backups");
  await activate(page, "button", "Back up now");
  await finish(page);
  const backup = await skep("get backupschedule nightly -o jsonpath={.status.lastSuccess.backup}");
  await sees(page, "tr", `${backup}good`);
  await inspectOnce(page, "backups");
  await skep("stack exec store web sh -c", "echo 0 > /srv/rows/count");
  writeFileSync(`${directory}/data/photo`, "damaged");
  await activate(page, "button", `Restore ${backup}`);
  await enter(page, "Stack or namespace", "store");
  await tick(page, /Revert/);
  await activate(page, "button", "Show the plan");
  assert.match(await plan(page), /replace .*rows/);
  await inspectOnce(page, "restore");
  await enter(page, "Type store to confirm", "store");
  await confirm(page, "Restore");
  await answers(`${URL}rows/count`, "42");
  assert.equal(readFileSync(`${directory}/data/photo`, "utf8"), "old");
}

/** @param {Page} page */
async function editsAfterwards(page) {
  const word = `${page.viewportSize()?.width}`;
  await openView(page, "Applications");
  await activate(page, "link", "store");
  await openTab(page, "Files");
  await editText(page, ".env", () => `WORD=${word}`);
  await activate(page, "button", "Show the plan");
  await plan(page);
  await confirm(page, "Deploy");
  await answers(URL, `${word} world`);
  await answers(`${URL}rows/count`, "42");
}

/** @param {Page} page */
async function undoesMigration(page) {
  await skep("stack backup store --before-changes");
  const release = await skep("get app store -n store -o jsonpath={.spec.releases[-1:].number}");
  deployIn(directory, ["--wait", "store"], { WORD: "migrated" });
  await skep("stack exec store web sh -c", "echo 43 > /srv/rows/count");
  await openTab(page, "Releases");
  await sees(page, "tr", `Release ${Number(release) + 1}`);
  await activate(page, "button", `Roll back to release ${release}`);
  assert.match(await plan(page), /The data stays/);
  await tick(page, /revert the data/);
  await sees(page, ".output", /replace .*rows/);
  await plan(page);
  await inspectOnce(page, "rollback-with-data");
  await enter(page, "Type store to confirm", "store");
  await confirm(page, "Roll back");
  await answers(`${URL}rows/count`, "42");
}

/** @param {Page} page */
async function drains(page) {
  const node = await skep("get nodes -o jsonpath={.items[0].metadata.name}");
  await openView(page, "Nodes");
  await activate(page, "link", node);
  await activate(page, "button", "Drain");
  assert.match(await plan(page), /evicting pod store\/web/);
  await inspectOnce(page, "drain");
  await confirm(page, "Drain");
  assert.equal(await skep(`get pods -n store --field-selector spec.nodeName=${node} -o name`), "");
  await activate(page, "button", "Uncordon");
  await activate(page, "button", "Uncordon");
  await answers(`${URL}rows/count`, "42");
}

/** @param {Page} page */
async function invites(page) {
  await openView(page, "Nodes");
  await activate(page, "button", "Invite a machine");
  await activate(page, "button", "Invite");
  await sees(page, ".output", /--join \S+ .*--token \S+/);
  await inspectOnce(page, "invite");
  const line = await page.locator(".output").innerText();
  /** @type {{id: string}[]} */
  const tokens = JSON.parse(await skep("token list -o json"));
  assert.ok(
    tokens.some(({ id }) => line.includes(id)),
    line,
  );
}

/** @param {Page} page */
async function isOfferedNothing(page) {
  await openView(page, "Applications");
  assert.doesNotMatch((await page.locator("aside").textContent()) ?? "", /Backups|Nodes/);
}
