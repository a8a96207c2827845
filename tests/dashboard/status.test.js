// The status of workloads, without a browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { workloadStatus } from "../../dashboard/status.js";

const [MONDAY, FRIDAY] = ["2027-01-04T03:00:00Z", "2027-01-08T03:00:00Z"];

test("a CronJob has failed if its last run has ended without success", () => {
  const statuses = [
    {},
    { lastScheduleTime: MONDAY, lastSuccessfulTime: FRIDAY },
    { lastScheduleTime: FRIDAY, lastSuccessfulTime: MONDAY, active: [{}] },
    { lastScheduleTime: FRIDAY, lastSuccessfulTime: MONDAY },
    { lastScheduleTime: FRIDAY },
  ];
  const cronJob = (/** @type {object} */ status) => JSON.parse(JSON.stringify({ kind: "CronJob", spec: {}, status }));
  const texts = statuses.map((status) => workloadStatus(cronJob(status)).text);
  assert.deepEqual(texts, ["Scheduled", "Scheduled", "Scheduled", "Failed", "Failed"]);
});
