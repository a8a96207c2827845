// A small shop as a Compose project, and ways to observe it from outside the dashboard.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { skep } from "../../browser/programs.js";

export const BUSYBOX = "skep-test/web:v1";

/** Must appear as text wherever a page shows it. */
export const MARKUP = "<img src=x onerror=alert(1)>";

const root = mkdtempSync(join(tmpdir(), "skep-operations-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true }));

/** A new directory with these files. @param {Record<string, string | Buffer>} files */
export function directoryWith(files) {
  const directory = mkdtempSync(join(root, "project-"));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content);
  }
  return directory;
}

/** Serves its greeting and its image's version at `/`, a volume at `/rows`, and two paths. @param {number} port */
export function shop(port, image = BUSYBOX) {
  return `# ${MARKUP}
volumes: { rows: {} }
services:
  web:
    image: ${image}
    restart: unless-stopped
    stop_grace_period: 1s
    entrypoint: [sh, -c, 'echo "$$GREETING $$BUILD" > /srv/index.html; exec httpd -f -p 80 -h /srv']
    environment:
      GREETING: "\${WORD} world"
    ports: ["${port}:80"]
    volumes: ["rows:/srv/rows", "./data:/srv/data", "./conf/motd:/srv/motd:ro"]
`;
}

/** Gives a tag a new image on the node. @param {string} tag @param {string} build */
export function buildImage(tag, build) {
  execFileSync("docker", ["build", "-q", "-t", tag, "-"], {
    input: `FROM ${BUSYBOX}\nENV BUILD=${build}\n`,
    stdio: "pipe",
  });
}

/** Creates a namespace, with `edit` for `editor` and `view` for `reader`. @param {string} name */
export async function createNamespace(name) {
  await skep(`create namespace ${name}`);
  await skep(`create rolebinding editor -n ${name} --clusterrole edit --user editor`);
  await skep(`create rolebinding reader -n ${name} --clusterrole view --user reader`);
}

/** Runs `skep stack deploy` in a directory, and returns all its output. @param {string} cwd @param {string[]} args */
export function deployIn(cwd, args, variables = {}) {
  const env = { ...process.env, ...variables };
  return execFileSync("sh", ["-c", '"$0" stack deploy "$@" 2>&1', process.env.SKEP ?? "skep", ...args], {
    cwd,
    env,
    encoding: "utf8",
  });
}

/** Waits until a URL answers with this text; with `undefined`, until it does not answer. @param {string} url @param {string | undefined} expected */
export async function answers(url, expected) {
  const deadline = Date.now() + 60_000;
  for (;;) {
    const text = await fetch(url, { signal: AbortSignal.timeout(2000) })
      .then(async (response) => (await response.text()).trim())
      .catch(() => undefined);
    if (text === expected || Date.now() > deadline) return assert.equal(text, expected, url);
    await setTimeout(200);
  }
}
