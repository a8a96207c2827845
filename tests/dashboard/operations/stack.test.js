// The life of a stack that an administrator has deployed in a directory of the node, continued in the browser.

/** @import { Page } from "playwright-core" */
/** @import { Persona } from "./steps.js" */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { after, describe, it } from "node:test";
import { skep } from "../../browser/programs.js";
import { activate, browser, enter, openView, sees } from "../browser.js";
import { answers, BUSYBOX, buildImage, createNamespace, deployIn, directoryWith, MARKUP, shop } from "./site.js";
import {
  addressOf,
  close,
  confirm,
  editText,
  finish,
  inspectOnce,
  openTab,
  personas,
  plan,
  signedIn,
  tick,
} from "./steps.js";

/** These also put the stack on a network of the engine, which an edit has to keep. */
const ROUTER = "    labels: ['traefik.http.routers.web.rule=Host(`shop.test`)', traefik.http.routers.web.tls=true]\n";

/** @typedef {{name: string, directory: string, url: string}} Stack */

/** It is built, has a private key, and crashes once. */
const WORKER = `  worker:
    build: .
    image: localhost/worker
    restart: always
    stop_grace_period: 1s
    entrypoint: [sh, -c, 'if mkdir /state/ran; then echo "${MARKUP} crashed"; exit 1; fi; echo working; sleep 1d']
    volumes: ["./state:/state"]
    secrets: [key]
secrets:
  key: { file: ./key }
`;

describe("a stack's page", () => {
  after(() => browser.close());
  for (const [index, persona] of personas()) it(`serves ${persona.name}`, () => livesWithStack(persona, index));
});

/** @param {Persona} persona @param {number} index */
async function livesWithStack(persona, index) {
  const name = `shop${index}`;
  const directory = directoryWith({
    "compose.yaml": shop(8100 + index, `localhost/${name}:latest`) + ROUTER + WORKER,
    ".env": "WORD=hello\r\n",
    Dockerfile: `FROM ${BUSYBOX}\nENV BUILD=worker\n`,
    "conf/motd": "open",
    "data/photo": "a photo",
    key: "private",
  });
  buildImage(`localhost/${name}:latest`, "one");
  await createNamespace(name);
  deployIn(directory, ["--wait", name]);
  await skep(`stack exec ${name} web sh -c`, "echo 42 > /srv/rows/count");
  await signedIn(persona, name, async (page) => {
    await openView(page, "Applications");
    await activate(page, "link", name);
    const stack = { name, directory, url: await addressOf(page) };
    await answers(stack.url, "hello world one");
    for (const task of [looks, opensShell, edits, updatesImages, rollsBack, stopsAndStarts, removes])
      await task(page, stack);
  });
}

/** @param {Page} page @param {Stack} stack */
async function looks(page, { name }) {
  const [web] = JSON.parse(await skep(`stack services ${name} -o json`));
  await sees(page, "tr", `${web.state}1/1${web.ports[0]}`);
  await sees(page, "a.address", "https://shop.test/");
  await inspectOnce(page, "application");
  await openTab(page, "Logs");
  await sees(page, ".log div", "working");
  await inspectOnce(page, "application-logs");
  await enter(page, "Filter", "crashed");
  await sees(page, ".log div", `worker ${MARKUP} crashed`);
  assert.equal(await page.locator(".log div:visible").count(), 1);
  await openTab(page, "Usage");
  await sees(page, ".chart");
  await inspectOnce(page, "application-usage");
}

/** @param {Page} page */
async function opensShell(page) {
  await openTab(page, "Services");
  await activate(page, "button", "Shell in web");
  await sees(page, "dialog", /[#$] /);
  await page.keyboard.type("echo rows: $(cat /srv/rows/count)\n");
  await sees(page, "dialog", "rows: 42");
  await inspectOnce(page, "application-shell");
  await page.getByRole("button", { name: "Close" }).click();
}

/** @param {Page} page @param {Stack} stack */
async function edits(page, { name, directory, url }) {
  const worker = () => skep(`get pods -n ${name} -l skep.io/service=worker -o jsonpath={..metadata.uid}`);
  const before = await worker();
  await openTab(page, "Files");
  await editText(page, "compose.yaml", (text) => text.replace("./data:", "./empty:"));
  await inspectOnce(page, "application-files");
  await activate(page, "button", "Show the plan");
  await sees(page, ".output", "would start without that data");
  await sees(page, "[role=alert]", "nothing was changed");
  await close(page);
  await editText(page, "compose.yaml", (text) => text.replace("./empty:", "./data:").replace(" world", " shop"));
  await editText(page, ".env", () => "WORD=welcome\n");
  await activate(page, "button", "Show the plan");
  assert.match(await plan(page), /service web\s+changed\s+web\s+uses volume rows.*\+WORD=welcome/s);
  await inspectOnce(page, "plan");
  await answers(url, "hello world one");
  await activate(page, "button", "Deploy");
  await sees(page, ".output", "unchanged");
  await page.context().setOffline(true);
  await answers(url, "welcome shop one");
  await page.context().setOffline(false);
  await finish(page);
  await answers(`${url}rows/count`, "42");
  await answers(`http://127.0.0.1:${new URL(url).port}/`, "welcome shop one");
  await answers(`${url}data/photo`, "a photo");
  writeFileSync(`${directory}/conf/motd`, "closed");
  await answers(`${url}motd`, "closed");
  assert.equal(await worker(), before);
  assert.match(deployIn(directory, ["--dry-run", name]), /edited in the dashboard.*\.env, compose\.yaml/);
}

/** @param {Page} page @param {Stack} stack */
async function updatesImages(page, { name, url }) {
  buildImage(`localhost/${name}:latest`, "two");
  await activate(page, "button", "Update images");
  await confirm(page, "Update");
  await answers(url, "welcome shop two");
}

/** @param {Page} page @param {Stack} stack */
async function rollsBack(page, { name, directory, url }) {
  await openTab(page, "Releases");
  await inspectOnce(page, "application-releases");
  await activate(page, "button", "Changes of release 2");
  await sees(page, ".removed", "-WORD=hello");
  await inspectOnce(page, "application-difference");
  await close(page);
  await activate(page, "button", "Roll back to release 1");
  await plan(page);
  await confirm(page, "Roll back");
  await answers(url, "hello world one");
  assert.doesNotMatch(deployIn(directory, ["--dry-run", name]), /dashboard/);
}

/** @param {Page} page @param {Stack} stack */
async function stopsAndStarts(page, { name, url }) {
  const pod = () => skep(`get pods -n ${name} -l skep.io/service=web -o jsonpath={..metadata.uid}`);
  await openTab(page, "Services");
  await activate(page, "button", "Stop");
  await confirm(page, "Stop");
  await answers(url, undefined);
  await activate(page, "button", "Start web");
  await confirm(page, "Start");
  await sees(page, "tr", /worker.*stopped/);
  const before = await pod();
  await activate(page, "button", "Restart web");
  await confirm(page, "Restart");
  assert.notEqual(await pod(), before);
  await answers(`${url}rows/count`, "42");
}

/** @param {Page} page @param {Stack} stack */
async function removes(page, { name, directory }) {
  await activate(page, "button", "Remove");
  assert.match(await plan(page), /volume rows\s+with its data\s+kept/);
  await tick(page, /erase/);
  assert.match(await plan(page), /volume rows\s+deleted\s+erases its data/);
  await inspectOnce(page, "remove");
  await activate(page, "button", "Remove");
  await enter(page, `Type ${name} to confirm`, name);
  await confirm(page, "Remove");
  await sees(page, "h1", "Applications");
  assert.equal(await skep(`get pods,pvc -n ${name} -o name`), "");
  assert.equal(readFileSync(`${directory}/data/photo`, "utf8"), "a photo");
  await openView(page, "Activity");
  await sees(page, "tr", `Stop ${name}Succeeded`);
  await inspectOnce(page, "activity");
}
