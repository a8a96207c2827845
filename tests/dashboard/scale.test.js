// The first page with 5,000 pods in 50 applications. No node fits them, so every workload has a finding.

import assert from "node:assert/strict";
import { after, it } from "node:test";
import { skep } from "../browser/programs.js";
import { browser, enter, inspect, sees, visit } from "./browser.js";
import { apply, read } from "./fixtures.js";

const SERVICES = ["api", "cache", "db", "queue", "web"];
const LIMIT_MS = 1000;

/** Other programs share the machine, so the best load counts. */
const LOADS = { least: 5, most: 40 };

after(() => browser.close());

it("shows the first page of 5,000 pods within a second", async () => {
  await apply(...Array.from({ length: 50 }, (_, index) => application(`store-${index}`)).flat());
  const deadline = Date.now() + 150_000;
  while (((await read("status")).pods.Pending ?? 0) < 5000) assert.ok(Date.now() < deadline, "pods are missing");
  await visit(await skep("dashboard"), async (page) => {
    await sees(page, ".attention", /Needs attention \(25\d\)/);
    const times = [];
    while (times.length < (Math.min(...times) < LIMIT_MS ? LOADS.least : LOADS.most)) {
      await page.reload({ waitUntil: "commit" });
      const shown = await page.waitForFunction(() => document.querySelector(".groups a") && performance.now());
      times.push(Math.round(Number(await shown.jsonValue())));
    }
    console.log(`from the request to the first page, in ms: ${times.join(", ")}`);
    assert.ok(Math.min(...times) < LIMIT_MS);
    await enter(page, "Filter", "store-9");
    await sees(page, ".groups > :only-child", "store-9");
    await inspect(page, "scale");
  });
});

/** @param {string} namespace */
function application(namespace) {
  const objects = SERVICES.map((name) => ({ group: "apps", kind: "Deployment", namespace, name }));
  const spec = { nodeSelector: { pool: "absent" }, containers: [{ name: "main", image: "skep-test/web:v1" }] };
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    ...SERVICES.map((name) => ({
      apiVersion: "apps/v1",
      kind: "Deployment",
      metadata: { namespace, name },
      spec: { replicas: 20, selector: { matchLabels: { name } }, template: { metadata: { labels: { name } }, spec } },
    })),
    { apiVersion: "skep.io/v1", kind: "Application", metadata: { namespace, name: namespace }, spec: { objects } },
  ];
}
