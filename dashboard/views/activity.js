// The user's running and recent operations on this server.

/** @import { Tone, Visit } from "../types.js" */
import { h } from "../dom.js";
import { clock } from "../format.js";
import { live } from "../live.js";
import { listJobs } from "../operations/client.js";
import { showJob } from "../operations/dialog.js";
import { badge, card, heading, muted, table } from "../widgets.js";

/** @type {Record<string, Tone>} */
const TONES = { Running: "busy", Succeeded: "good", Failed: "bad", Cancelled: "idle" };

/** @param {Visit} visit */
export function activityView({ signal }) {
  const load = async () => {
    const rows = (await listJobs()).map((job) => [
      job.title,
      badge({ text: job.phase, tone: TONES[job.phase] }),
      clock(job.started),
      h("button", { "aria-label": `Output of ${job.title}`, onclick: () => showJob(job.title, job) }, "Output"),
    ]);
    return card("", table(["Operation", "State", "Started", "Actions"], rows, "You have started no operation."));
  };
  const scope = muted("Your operations since this server started. Changes has what everybody did.");
  return [heading("Activity"), scope, live(signal, load)];
}
