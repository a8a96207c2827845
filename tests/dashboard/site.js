// The site of site.test.js: a stack whose database crashes, a healthy one, a backup that fails, and a channel.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { skep } from "../browser/programs.js";
import { apply, file, grant, MARKUP, SITE } from "./fixtures.js";

const WEB = { image: "skep-test/web:v1", restart: "always", stop_grace_period: "1s" };

export async function deploySite() {
  const db = {
    ...WEB,
    entrypoint: ["sh", "-c", "exit 3"],
    healthcheck: { test: ["CMD", "false"] },
    volumes: ["orders:/data"],
  };
  const web = { ...WEB, depends_on: { db: { condition: "service_healthy" } } };
  await skep("stack deploy shop -c", file("shop.yaml", { services: { db, web }, volumes: { orders: {} } }));
  await skep(
    "stack deploy wiki --wait -c",
    file("wiki.yaml", { services: { pages: { ...WEB, volumes: ["articles:/data"] } }, volumes: { articles: {} } }),
  );
  await grant("editor");
  await apply({
    apiVersion: "skep.io/v1",
    kind: "BackupSchedule",
    metadata: { name: "nightly" },
    spec: { schedule: "@daily", repository: `${SITE}/backups`, secretName: "missing", namespaces: ["shop"] },
  });
  await assert.rejects(skep("backup now nightly"));
}

/** One site is healthy, the next has rejected the release and has a copy, one is overdue, and one has never reported. */
export async function fillChannel() {
  for (const site of ["leeds", "york", "bath", "hull"]) await skep(`fleet enroll ${SITE}/stores ${site}`);
  const revision = `shop@${"5e".repeat(32)}`;
  file("stores/channel.json", {
    releases: [{ revision }],
    rollout: { waves: [{ clusters: 1 }, { percent: 25 }, { percent: 100 }] },
  });
  const received = new Date().toISOString();
  const report = { revision, version: "0.18.0", health: "Healthy", nodes: 1, readyNodes: 1 };
  file("stores/sites/leeds.json", { report, received, healthySince: received });
  const details = { cause: { summary: "deployment/till: container till has exited with code 3", lines: [MARKUP] } };
  const failed = { ...report, rejection: MARKUP, problem: MARKUP, details };
  file("stores/sites/york.json", { report: failed, received, copy: { time: received } });
  file("stores/sites/hull.json", { report: { ...report, revision: "" }, received: "2020-01-01T00:00:00Z" });
  const metadata = { name: "till-of-york", namespace: "default", uid: "1" };
  const pod = { apiVersion: "v1", kind: "Pod", metadata, spec: { containers: [{ name: "till", image: "till:1" }] } };
  const line = JSON.stringify({ object: pod });
  const hash = (/** @type {string} */ text) => createHash("sha256").update(text).digest("hex");
  const head = JSON.stringify({ site: "york", digest: hash(hash(line).slice(0, 24)).slice(0, 32) });
  mkdirSync(`${SITE}/stores/copies`, { recursive: true });
  writeFileSync(`${SITE}/stores/copies/york.gz`, gzipSync(`${head}\n${line}\n`));
}
