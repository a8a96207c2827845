// Deploys a Compose project, manifests and a bundle by upload, and changes each afterwards; and follows a repository.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { after, describe, it } from "node:test";
import { skep } from "../../browser/programs.js";
import { activate, browser, enter, openView, sees } from "../browser.js";
import { answers, BUSYBOX, buildImage, createNamespace, directoryWith, shop } from "./site.js";
import {
  addressOf,
  choose,
  close,
  confirm,
  editText,
  inspectOnce,
  openTab,
  personas,
  plan,
  signedIn,
} from "./steps.js";

describe("an upload", () => {
  after(() => browser.close());
  for (const [index, persona] of personas()) {
    it(`serves ${persona.name}`, async () => {
      const namespace = `upload${index}`;
      await createNamespace(namespace);
      await signedIn(persona, namespace, async (page) => {
        await deploysProject(page, namespace, 8200 + index);
        if (persona.isAdmin) await adoptsVolume(page, `pasted${index}`);
        await deploysManifests(page, namespace);
        await namesSource(page, namespace);
        if (persona.isAdmin) await followsRepository(page, namespace);
        await installsBundle(page, namespace, persona.isAdmin);
      });
      await signedIn({ ...persona, flags: ["--as", "reader"] }, namespace, (page) => onlyLooks(page, namespace));
      await skep(`delete namespace ${namespace} --wait=false`);
    });
  }
});

/** @param {Page} page @param {string} kind */
async function openForm(page, kind) {
  await openView(page, "Applications");
  await activate(page, "button", "Deploy");
  await sees(page, "h1", "Deploy");
  if (kind !== "Compose") await openTab(page, kind);
}

/** @param {Page} page */
async function deploy(page) {
  await activate(page, "button", "Show the plan");
  await plan(page);
  await confirm(page, "Deploy");
  await sees(page, ".tabs [aria-current]", "Services");
}

/** @param {Page} page @param {string} name @param {number} port */
async function deploysProject(page, name, port) {
  const fromWindows = Buffer.from(`\ufeff${shop(port).replaceAll("\n", "\r\n")}`, "utf16le");
  await openForm(page, "Compose");
  await choose(
    page,
    "Or a directory",
    directoryWith({ "compose.yaml": fromWindows, ".env": "WORD=hello", "conf/motd": "open" }),
  );
  await inspectOnce(page, "deploy");
  await deploy(page);
  const url = await addressOf(page);
  await answers(url, "hello world");
  await answers(`${url}motd`, "open");
  await skep(`stack exec ${name} web sh -c`, "echo 42 > /srv/data/count");

  await openTab(page, "Files");
  await editText(page, "compose.yaml", (text) => text.replace("unless-stopped", '"no"').replace("[sh,", "[typo,"));
  await activate(page, "button", "Show the plan");
  await plan(page);
  await activate(page, "button", "Deploy");
  await sees(page, "dialog [role=alert]", "It has failed");
  await inspectOnce(page, "failure", 1);
  await close(page);
  await page.locator("[aria-disabled]").waitFor({ state: "detached" });
  await editText(page, "compose.yaml", () => shop(port));
  await editText(page, "conf/motd", () => "closed");
  await editText(page, "Variables of this site", () => "WORD=hi");
  await deploy(page);
  await answers(url, "hi world");

  await openTab(page, "Files");
  await activate(page, "button", "Upload a new version");
  await choose(page, "Files", `${directoryWith({ "new.yml": shop(port).replace(" world", " again") })}/new.yml`);
  await deploy(page);
  await answers(url, "hi again");
  await answers(`${url}motd`, "closed");
  await answers(`${url}data/count`, "42");
}

/** @param {Page} page @param {string} name */
async function adoptsVolume(page, name) {
  const docker = (/** @type {string[]} */ ...args) => execFileSync("docker", args, { stdio: "pipe" });
  const old = ["--name", name, "--network=none", "-v", `${name}_rows:/rows`, "--entrypoint=sleep", BUSYBOX, "1d"];
  docker("run", "-d", ...old);
  docker("exec", name, "sh", "-c", "echo 42 > /rows/count");
  await openForm(page, "Compose");
  await enter(page, "Stack", name);
  await page.getByRole("textbox", { name: "Compose file" }).fill(`volumes: { rows: {} }
services:
  db: { image: "${BUSYBOX}", entrypoint: [sleep, 1d], init: true, env_file: stack.env, volumes: ["rows:/rows"] }`);
  await choose(page, "Variables", `${directoryWith({ values: "WORD=rows" })}/values`);
  await activate(page, "button", "Show the plan");
  await sees(page, ".output .removed", "stop the Compose project");
  await close(page);
  docker("rm", "--force", name);
  await deploy(page);
  assert.equal(await skep(`stack exec ${name} db sh -c`, "echo $(cat /rows/count) $WORD"), "42 rows");
  await skep(`stack rm ${name}`);
}

/** @param {string} name @param {string} image */
function manifests(name, image) {
  return `apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - { name: main, image: "${image}", command: [sh, -c, "echo first $BUILD > /tmp/index.html; httpd -f -h /tmp"] }
---
apiVersion: v1
kind: Service
metadata: { name: ${name} }
spec: { type: NodePort, selector: { app: ${name} }, ports: [{ port: 80 }] }
`;
}

/** @param {Page} page @param {string} namespace */
async function deploysManifests(page, namespace) {
  await openForm(page, "Manifests");
  await enter(page, "Application", "till");
  await choose(page, "Files", `${directoryWith({ "till.yaml": manifests("till", BUSYBOX) })}/till.yaml`);
  await deploy(page);
  const url = await addressOf(page);
  await answers(url, "first");
  await openTab(page, "Files");
  await editText(page, "Manifests", (text) => text.replace("first", "second"));
  await deploy(page);
  await answers(url, "second");
  const path = "{path: /till, pathType: Prefix, backend: {service: {name: till, port: {number: 80}}}}";
  const host = `${namespace}.example.com`;
  const ingress = `{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: till},
    spec: {ingressClassName: other, tls: [{hosts: [${host}]}], rules: [{host: ${host}, http: {paths: [${path}]}}]}}`;
  await skep(`apply -n ${namespace} -f ${directoryWith({ "ingress.yaml": ingress })}`);
  await sees(page, "a.address", `https://${namespace}.example.com/till`);
}

/** @param {Page} page @param {string} namespace */
async function namesSource(page, namespace) {
  const source = { git: { url: "https://localhost/till.git" }, serviceAccountName: "default", suspend: true };
  await skep(`patch applications.skep.io till -n ${namespace} --type merge -p`, JSON.stringify({ spec: { source } }));
  await openTab(page, "Files");
  await sees(page, ".callout", `${source.git.url}. Edit it there.`);
}

/** @param {Page} page @param {string} namespace */
async function followsRepository(page, namespace) {
  const directory = directoryWith({ "deploy/all.yaml": manifests("depot", BUSYBOX) });
  const commit = "git init -qb live; git add .; git -c user.name=a -c user.email=a@example.com commit -qm a";
  execFileSync("sh", ["-ec", `${commit}; git update-server-info`], { cwd: directory });
  const host = createServer(({ url = "", headers }, response) => {
    if (headers.authorization !== `Basic ${btoa("ci:a token")}`) {
      return response.writeHead(401, { "www-authenticate": "Basic" }).end();
    }
    return readFile(`${directory}/.git${url.split("?")[0].replace("/depot.git", "")}`).then(
      (content) => response.end(content),
      () => response.writeHead(404).end(),
    );
  });
  await once(host.listen(8290, "127.0.0.1").unref(), "listening");
  await openForm(page, "Git");
  await enter(page, "Application", "depot");
  await enter(page, "Into the namespace", namespace);
  await enter(page, "Repository", "http://127.0.0.1:8290/depot.git");
  await enter(page, "Branch", "live");
  await enter(page, "Path", "deploy");
  await page.getByText("Login and rights").click();
  await enter(page, "User", "ci");
  await enter(page, "Password or token", "a token");
  await inspectOnce(page, "deploy-git");
  await activate(page, "button", "Follow the repository");
  await confirm(page, "Deploy");
  await answers(await addressOf(page), "first");
  host.close().closeAllConnections();
}

function keyPair() {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return {
    pub: publicKey.export({ type: "spki", format: "pem" }),
    key: privateKey.export({ type: "pkcs8", format: "pem" }),
  };
}

/** @param {Page} page @param {string} namespace @param {boolean} isAdmin */
async function installsBundle(page, namespace, isAdmin) {
  const image = `localhost/${namespace}:1`;
  buildImage(image, "bundled");
  const directory = directoryWith({ ...keyPair(), other: keyPair().pub, "kiosk.yaml": manifests("kiosk", image) });
  await skep(
    `bundle create -f ${directory}/kiosk.yaml --key ${directory}/key --no-programs -o ${directory}/kiosk.skep`,
  );
  await openForm(page, "Bundle");
  await enter(page, "Application", "kiosk");
  await choose(page, "Bundle", `${directory}/kiosk.skep`);
  await choose(page, "Signer's key", `${directory}/other`);
  await inspectOnce(page, "deploy-bundle");
  await activate(page, "button", "Show the plan");
  await sees(page, ".output .removed", /sign/);
  await close(page);
  await choose(page, "Signer's key", `${directory}/pub`);
  if (!isAdmin) {
    // Images belong to the whole cluster.
    await activate(page, "button", "Show the plan");
    await sees(page, ".output .removed", /images/);
    return;
  }
  await deploy(page);
  const url = await addressOf(page);
  await answers(url, "first bundled");
  await openTab(page, "Files");
  const spec = { template: { spec: { containers: [{ name: "main", env: [{ name: "BUILD", value: "patched" }] }] } } };
  await editText(page, "Patches of this site", () =>
    JSON.stringify({ kind: "Deployment", metadata: { name: "kiosk" }, spec }),
  );
  await deploy(page);
  await answers(url, "first patched");
}

/** @param {Page} page @param {string} name */
async function onlyLooks(page, name) {
  await openView(page, "Applications");
  const buttons = () => page.locator("main button").allInnerTexts();
  assert.deepEqual(await buttons(), []);
  await activate(page, "link", name);
  await sees(page, "tr", "running");
  assert.deepEqual(await buttons(), []);
  await openTab(page, "Releases");
  await sees(page, "tr", "Release 3");
  assert.deepEqual(await buttons(), []);
  assert.equal(await page.getByRole("link", { name: "Files" }).count(), 0);
}
