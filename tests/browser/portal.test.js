// One visit to the site of portal.yaml in Chromium. INGRESS_ADDRESS is the address of a node that serves it.

/** @import { Page } from "playwright-core" */
import assert from "node:assert/strict";
import { createHash, randomBytes, X509Certificate } from "node:crypto";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { launch, skep } from "./programs.js";

const SITE = "https://portal.test";
const TIMEOUT_MS = 120_000;
const POLL_PAUSE_MS = 200;

test("a visit to a Django site", async (t) => {
  const browser = await launch(
    "--no-proxy-server",
    `--host-resolver-rules=MAP portal.test ${process.env.INGRESS_ADDRESS}`,
    `--ignore-certificate-errors-spki-list=${await publicKeyHash()}`,
  );
  t.after(() => browser.close());
  const page = await browser.newPage();
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("requestfailed", (request) => console.log(request.url(), request.failure()?.errorText));
  page.on("response", (response) => response.status() >= 400 && console.log(response.url(), response.status()));
  for (const step of [signsIn, staysSignedInThroughRollout, uploadsFile, holdsWebSocketThroughChange]) {
    await step(page);
    t.diagnostic(`${step.name}: done after ${process.uptime().toFixed(1)} s`);
  }
});

/** Chromium sends each cookie in an HTTP/2 field of its own; WSGI needs them in one header. @param {Page} page */
async function signsIn(page) {
  await page.goto("http://portal.test/");
  assert.equal(page.url(), `${SITE}/login?next=/`);
  await page.getByLabel("Username").fill("ann");
  await page.getByLabel("Password").fill("swordfish");
  await submit(page, "Sign in");
  assert.equal(await page.getByRole("heading").innerText(), "ann on v1");
  const cookies = await page.context().cookies();
  assert.deepEqual(cookies.map(({ name }) => name).sort(), ["csrftoken", "sessionid"]);
  const [navigation] = await page.evaluate(() => performance.getEntriesByType("navigation").map((e) => e.toJSON()));
  assert.equal(navigation.nextHopProtocol, "h2");
}

/** Every request until the old pod is gone has to succeed as the user. @param {Page} page */
async function staysSignedInThroughRollout(page) {
  const oldPod = await skep("get pods -o name");
  await skep("set env deployment/portal RELEASE=v2");
  await eventually("the old pod is gone", async () => {
    assert.match((await fetchHome(page)).text, /ann on v[12]/);
    return !(await skep("get pods -o name")).includes(oldPod);
  });
  assert.match((await fetchHome(page)).text, /ann on v2/);
}

/** The form and its CSRF token are from before the rollout. @param {Page} page */
async function uploadsFile(page) {
  const buffer = randomBytes(6 * 1024 * 1024);
  await page.getByLabel("File").setInputFiles({ name: "random.bin", mimeType: "application/octet-stream", buffer });
  await submit(page, "Upload");
  const digest = createHash("sha256").update(buffer).digest("hex");
  assert.deepEqual(await page.getByRole("status").allInnerTexts(), [`${buffer.length} bytes, ${digest}`]);
}

/** @param {Page} page */
async function holdsWebSocketThroughChange(page) {
  const socket = await page.evaluateHandle(async () => {
    const socket = new WebSocket(`wss://${location.host}/echo`);
    await new Promise((resolve, reject) => {
      socket.onopen = resolve;
      socket.onclose = () => reject(new Error("the WebSocket was refused"));
    });
    return socket;
  });
  assert.equal(await socket.evaluate(exchange, "before"), "ann: before");
  await skep("annotate ingress portal", "nginx.ingress.kubernetes.io/configuration-snippet=add_header X-Changed yes;");
  await eventually("the proxy has the changed Ingress", async () => (await fetchHome(page)).isChanged);
  assert.equal(await socket.evaluate(exchange, "after"), "ann: after");
}

/** Runs in the page: sends a message and returns the next one. @param {WebSocket} socket @param {string} message */
function exchange(socket, message) {
  return new Promise((resolve, reject) => {
    if (socket.readyState !== WebSocket.OPEN) throw new Error("the WebSocket is closed");
    socket.onmessage = ({ data }) => resolve(data);
    socket.onclose = ({ code }) => reject(new Error(`the WebSocket was closed with ${code}`));
    socket.send(message);
  });
}

/** Presses a form's button, and expects to be redirected to the home page. @param {Page} page @param {string} name */
async function submit(page, name) {
  await Promise.all([page.waitForEvent("load"), page.getByRole("button", { name }).click()]);
  assert.equal(page.url(), `${SITE}/`, await page.locator("body").innerText());
}

/** Requests the home page without leaving the current one. @param {Page} page */
function fetchHome(page) {
  return page.evaluate(async () => {
    const response = await fetch("/", { cache: "no-store" });
    return { text: await response.text(), isChanged: response.headers.has("x-changed") };
  });
}

/** The pin of the Ingress' certificate: Chromium does not know the cluster's CA, and refuses any other key. */
async function publicKeyHash() {
  const secret = JSON.parse(await skep("get secret portal-tls -o json"));
  const { publicKey } = new X509Certificate(Buffer.from(secret.data["tls.crt"], "base64"));
  const der = publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(der).digest("base64");
}

/** Polls until a condition holds. @param {string} condition its name @param {() => Promise<boolean>} holds */
async function eventually(condition, holds) {
  const deadline = performance.now() + TIMEOUT_MS;
  while (!(await holds())) {
    assert.ok(performance.now() < deadline, `not within ${TIMEOUT_MS} ms: ${condition}`);
    await setTimeout(POLL_PAUSE_MS);
  }
}
