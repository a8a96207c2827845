// What an operation refuses, through the requests that the page sends.

/** @import { Job, Source } from "../../../dashboard/operations/types.js" */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { chmodSync } from "node:fs";
import { dirname } from "node:path";
import { it } from "node:test";
import { gunzipSync } from "node:zlib";
import { skep } from "../../browser/programs.js";
import { BUSYBOX, createNamespace, deployIn, directoryWith } from "./site.js";

const app = { namespace: "limits", name: "limits" };
const policy = { dryRun: true, prune: false, rollBack: false };

await createNamespace(app.namespace);
const editor = await session("editor");
const reader = await session("reader");

/** @param {string} user */
async function session(user) {
  const link = await skep(`dashboard --as ${user}`);
  const code = new URLSearchParams(link.split("#")[1]).get("code") ?? "";
  const signedIn = await fetch(new URL("api/session", link), {
    method: "POST",
    headers: { "skep-sign-in-code": code },
  });
  const headers = { authorization: `Bearer ${(await signedIn.json()).token}`, connection: "close" };
  /** @param {string} method @param {string} path @param {unknown} [body] */
  return (method, path, body) =>
    fetch(new URL(`api/operations/${path}`, link), { method, headers, body: JSON.stringify(body) });
}

/** Runs an action as the editor, to its end. @param {unknown} action @returns {Promise<Job>} */
async function run(action, id = randomUUID()) {
  let job = await (await editor("PUT", id, action)).json();
  while (job.phase === "Running") job = await (await editor("GET", `${id}?after=${job.bytes}`)).json();
  return job;
}

/** @param {object} service further keys of the only service */
function compose(service, top = {}) {
  return JSON.stringify({ services: { web: { image: BUSYBOX, stop_grace_period: "1s", ...service } }, ...top });
}

/** @param {string} text */
function upload(text, path = "compose.yaml") {
  return { deployStack: { app, files: { [path]: btoa(text) }, policy } };
}

/** Deploys a stack of one service. @param {string} name @param {object} service */
function deployService(name, service) {
  const files = { "compose.yaml": btoa(compose(service)) };
  return run({ deployStack: { app: { namespace: name, name }, files, policy: { ...policy, dryRun: false } } });
}

it("reads no file and no variable of the server", async () => {
  const directory = directoryWith({ variables: "A=1", "compose.yaml": compose({}) });
  for (const open of [directory, dirname(directory)]) chmodSync(open, 0o755);
  for (const start of [directory, `../../../..${directory}`]) {
    for (const text of [
      compose({ env_file: `${start}/variables` }),
      compose({ extends: { file: `${start}/compose.yaml`, service: "web" } }),
      compose({}, { include: [`${start}/compose.yaml`] }),
      compose({ secrets: ["key"] }, { secrets: { key: { file: `${start}/variables` } } }),
    ]) {
      assert.match((await run(upload(text))).output, /does not exist/, text);
    }
  }
  const bound = await run(upload(compose({ volumes: [`../../../..${directory}/variables:/v:ro`] })));
  assert.match(bound.result, /volume files/);
  assert.match((await run(upload(compose({ command: "$PATH" })))).output, /PATH.* not set/);
  assert.match((await run(upload(compose({}), "../compose.yaml"))).output, /no path within the upload/);
  assert.match((await run(upload(compose({ image: undefined, build: "." })))).output, /builds no images/);
});

it("takes no flags, and no other operations", async () => {
  for (const action of [
    { sync: { app: { ...app, name: "--help" } } },
    { sync: { app, flags: ["-q"] } },
    { reset: {} },
  ]) {
    assert.equal((await editor("PUT", randomUUID(), action)).status, 400);
  }
});

it("has the user's rights", async () => {
  assert.equal((await reader("PUT", randomUUID(), upload(compose({})))).status, 403);
  assert.equal((await reader("POST", "query", { source: app })).status, 403);
  assert.equal((await reader("POST", "query", { difference: [app, 1, 2] })).status, 403);
  assert.equal((await reader("POST", "upload?namespace=limits", "")).status, 403);
  assert.equal((await editor("POST", "query", { backups: "nightly" })).status, 403);
  assert.equal((await editor("PUT", randomUUID(), { invite: { role: "node" } })).status, 403);
  const foreign = btoa("{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}}");
  const job = await run({ deployManifests: { app, files: { "a.yaml": foreign }, policy } });
  assert.match(job.output, /"editor" cannot/);
  assert.equal((await reader("GET", job.id)).status, 404);
});

it("keeps only the variables that have an effect, and no mounted file", async () => {
  const text = compose({ environment: ["USED"], secrets: ["key"] }, { secrets: { key: { file: "./key" } } });
  const directory = directoryWith({ "compose.yaml": `# not $UNUSED\n${text}`, key: "private key" });
  deployIn(directory, [app.name], { USED: "from the shell", UNUSED: "swordfish" });
  const part = await skep("get secret skep.app.limits.v1.1 -n limits -o jsonpath={.data.part}");
  const { project } = JSON.parse(gunzipSync(Buffer.from(part, "base64")).toString());
  assert.deepEqual(project.environment, { USED: "from the shell" });
  assert.deepEqual(Object.keys(project.files), ["compose.yaml"]);

  /** @type {Source} */
  const { version } = await (await editor("POST", "query", { source: app })).json();
  const edit = async (texts = {}) => (await run({ edit: { app, version, texts, policy } })).output;
  const { result } = await run({ edit: { app, version, texts: {}, policy } });
  assert.match(result, /"unchanged",\s+"subject": "service web"/);
  const copied = text.replace('["key"]', '["key", {"source": "key", "target": "copy", "mode": 256}]');
  assert.match(await edit({ "compose.yaml": copied }), /only the project's directory has/);
  deployIn(directory, [app.name], { USED: "changed" });
  assert.match(await edit(), /deployed meanwhile/);
});

it("puts no empty directory in the place of a copied file", async () => {
  await createNamespace("copies");
  const deploy = (/** @type {string} */ source) => {
    const files = { "compose.yaml": btoa(compose({ volumes: [`${source}:/motd:ro`] })), motd: btoa("open") };
    return run({
      deployStack: { app: { namespace: "copies", name: "copies" }, files, policy: { ...policy, dryRun: false } },
    });
  };
  assert.equal((await deploy("./motd")).phase, "Succeeded");
  assert.match((await deploy("./missing")).output, /would become an empty directory/);
});

it("stops no service for an image that cannot be pulled", async () => {
  await createNamespace("typo");
  assert.equal((await deployService("typo", {})).phase, "Succeeded");
  const job = await deployService("typo", { image: "127.0.0.1:1/typo" });
  assert.equal(job.phase, "Failed");
  assert.match(job.output, /nothing was deployed: image 127.0.0.1:1\/typo/);
  assert.equal(await skep("get pods -n typo -o jsonpath={.items[*].spec.containers[0].image}"), BUSYBOX);
});

it("fails a deployment that another has replaced while it waited", async () => {
  await createNamespace("replaced");
  const stuck = deployService("replaced", { healthcheck: { test: "exit 1", start_period: "1h" } });
  await skep("wait --for=create deployment/web -n replaced");
  await skep("wait --for=jsonpath={.status.replicas}=1 deployment/web -n replaced");
  assert.equal((await deployService("replaced", {})).phase, "Succeeded");
  const { phase, output } = await stuck;
  assert.equal(phase, "Failed");
  assert.match(output, /release 2 of replaced has begun meanwhile/);
  assert.doesNotMatch(output, /is up/);
});

it("runs three actions of a user at a time, each once and under its own uid, until they are cancelled", async () => {
  const ids = [randomUUID(), randomUUID(), randomUUID()];
  for (const [index, id] of [...ids, ids[0]].entries()) {
    const pod = `{restartPolicy: Never, nodeSelector: {missing: label}, containers: [{name: a, image: "${BUSYBOX}"}]}`;
    const job = btoa(
      `{apiVersion: batch/v1, kind: Job, metadata: {name: j${index}}, spec: {template: {spec: ${pod}}}}`,
    );
    const waiting = {
      app: { ...app, name: `j${index}` },
      files: { "a.yaml": job },
      policy: { ...policy, dryRun: false },
    };
    assert.equal((await editor("PUT", id, { deployManifests: waiting })).status, 200);
  }
  assert.equal((await editor("PUT", randomUUID(), upload(compose({})))).status, 429);
  await skep("wait --for=create job/j0 job/j1 job/j2 -n limits");
  const users = execFileSync("ps", ["-o", "uid=", "-C", "exe"], { encoding: "utf8" });
  for (const uid of ["61005", "61006", "61007"]) assert.match(users, new RegExp(uid));
  for (const id of ids) {
    await editor("DELETE", id);
    assert.equal((await run({}, id)).phase, "Cancelled");
  }
  assert.equal((await run(upload(compose({})))).phase, "Succeeded");
});

it("leaves an application with a source to that source", async () => {
  const source = { git: { url: "https://localhost/shop.git" }, serviceAccountName: "default", suspend: true };
  await skep("patch applications.skep.io limits -n limits --type merge -p", JSON.stringify({ spec: { source } }));
  assert.match((await run(upload(compose({})))).output, /edit it there/);
  assert.match(await (await editor("POST", "query", { source: app })).text(), /edit it there/);
});
