// Keeps the page current: one long poll waits for a change in the cluster, then every live region loads again.

/** @import { Child } from "./dom.js" */
import { ApiError, query } from "./api.js";
import { update } from "./dom.js";
import { messageOf } from "./format.js";
import { failure, loading } from "./widgets.js";

const PAUSE_MS = 1000;

/** After loading, a region rests this many times as long, so that open dashboards cannot keep a server busy. */
const REST_FACTOR = 4;

/** Dispatches `refresh` on the window until the signal aborts. @param {AbortSignal} signal @param {(connected: boolean) => void} report */
export async function followCluster(signal, report) {
  let revision = 0;
  while (!signal.aborted) {
    if (!document.hidden) {
      revision = await query("revision", { after: `${revision}` }).catch(() => 0);
      if (signal.aborted) return;
      report(revision > 0);
      if (revision > 0) dispatchEvent(new Event("refresh"));
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/**
 * A region that shows the result of `load`, or its error. While the server is away, the last content stays.
 * @param {AbortSignal} signal @param {() => Promise<Child>} load
 * @param {HTMLElement[]} inputs controls that `load` reads
 */
export function live(signal, load, inputs = []) {
  const region = loading();
  const show = async () => {
    try {
      update(region, await load());
    } catch (error) {
      const away = error instanceof ApiError && error.status === 0;
      if (!away || region.hasAttribute("aria-busy")) update(region, failure(messageOf(error)));
    }
    region.removeAttribute("aria-busy");
  };
  const reload = throttled(signal, show);
  addEventListener("refresh", reload, { signal });
  for (const input of inputs) input.addEventListener("input", reload);
  reload();
  return region;
}

/** Calls that arrive during a run cause one further run. @param {AbortSignal} signal @param {() => Promise<void>} run */
function throttled(signal, run) {
  let running = false;
  let wanted = false;
  return async () => {
    wanted = true;
    if (running) return;
    running = true;
    while (wanted && !signal.aborted) {
      wanted = false;
      const start = performance.now();
      await run();
      await new Promise((resolve) => setTimeout(resolve, Math.min((performance.now() - start) * REST_FACTOR, 15_000)));
    }
    running = false;
  };
}
