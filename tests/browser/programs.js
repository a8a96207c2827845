// Starts Chromium, and runs `skep` against the cluster of SKEP_CONFIG. SKEP and CHROMIUM name the programs.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { chromium } from "playwright-core";

const { SKEP = "skep", CHROMIUM } = process.env;

const run = async (/** @type {string} */ program, /** @type {string[]} */ args) =>
  (await promisify(execFile)(program, args)).stdout.trim();

/** @param {string[]} args Chromium's flags */
export async function launch(...args) {
  return chromium.launch({ executablePath: CHROMIUM ?? (await run("which", ["chromium"])), args });
}

/** @param {string} line arguments, separated by spaces @param {string[]} rest arguments that contain spaces */
export function skep(line, ...rest) {
  return run(SKEP, [...line.split(" "), ...rest]);
}
