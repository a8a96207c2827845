// The views. One with a `group` is listed in the menu; `key` is its shortcut.

/** @import { View } from "./types.js" */
import { accountView } from "./views/account.js";
import { activityView } from "./views/activity.js";
import { applicationsView } from "./views/applications.js";
import { backupsView } from "./views/backups.js";
import { changesView } from "./views/changes.js";
import { deployView } from "./views/deploy.js";
import { eventsView } from "./views/events.js";
import { fleetView } from "./views/fleet.js";
import { nodesView } from "./views/nodes.js";
import { objectView } from "./views/object.js";
import { overviewView } from "./views/overview.js";
import { resourcesView } from "./views/resources.js";
import { storageView } from "./views/storage.js";
import { podsView, workloadsView } from "./views/workloads.js";

/** @type {View[]} */
export const VIEWS = [
  { name: "overview", title: "Overview", group: "Site", key: "1", spans: true, render: overviewView },
  { name: "applications", title: "Applications", group: "Site", key: "8", render: applicationsView },
  { name: "nodes", title: "Nodes", group: "Site", key: "2", needs: "Node", render: nodesView },
  { name: "storage", title: "Storage", group: "Site", spans: true, render: storageView },
  { name: "backups", title: "Backups", group: "Site", needs: "BackupSchedule", render: backupsView },
  { name: "fleet", title: "Fleet", group: "Site", render: fleetView },
  { name: "activity", title: "Activity", group: "Site", spans: true, render: activityView },
  { name: "deploy", title: "Deploy", render: deployView },
  { name: "account", title: "Account", spans: true, render: accountView },
  { name: "workloads", title: "Workloads", group: "Details", key: "3", render: workloadsView },
  { name: "pods", title: "Pods", group: "Details", key: "4", render: podsView },
  { name: "events", title: "Events", group: "Details", key: "5", render: eventsView },
  { name: "changes", title: "Changes", group: "Details", key: "6", render: changesView },
  { name: "resources", title: "Resources", group: "Details", key: "7", render: resourcesView },
  { name: "object", title: "Object", render: objectView },
];
