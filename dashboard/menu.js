// The views. One with a `group` is listed in the menu; `key` is its shortcut. All but the first load on demand.

/** @import { View } from "./types.js" */
import { overviewView } from "./views/overview.js";

/** @type {View[]} */
export const VIEWS = [
  { name: "overview", title: "Overview", group: "Site", key: "1", spans: true, load: async () => overviewView },
  {
    name: "applications",
    title: "Applications",
    group: "Site",
    key: "8",
    load: async () => (await import("./views/applications.js")).applicationsView,
  },
  {
    name: "nodes",
    title: "Nodes",
    group: "Site",
    key: "2",
    needs: "Node",
    load: async () => (await import("./views/nodes.js")).nodesView,
  },
  {
    name: "storage",
    title: "Storage",
    group: "Site",
    spans: true,
    load: async () => (await import("./views/storage.js")).storageView,
  },
  {
    name: "backups",
    title: "Backups",
    group: "Site",
    needs: "BackupSchedule",
    load: async () => (await import("./views/backups.js")).backupsView,
  },
  { name: "fleet", title: "Fleet", group: "Site", load: async () => (await import("./views/fleet.js")).fleetView },
  {
    name: "activity",
    title: "Activity",
    group: "Site",
    spans: true,
    load: async () => (await import("./views/activity.js")).activityView,
  },
  {
    name: "notifications",
    title: "Notifications",
    group: "Site",
    needs: "Secret",
    load: async () => (await import("./views/notifications.js")).notificationsView,
  },
  { name: "deploy", title: "Deploy", load: async () => (await import("./views/deploy.js")).deployView },
  {
    name: "account",
    title: "Account",
    spans: true,
    load: async () => (await import("./views/account.js")).accountView,
  },
  {
    name: "workloads",
    title: "Workloads",
    group: "Details",
    key: "3",
    load: async () => (await import("./views/workloads.js")).workloadsView,
  },
  {
    name: "pods",
    title: "Pods",
    group: "Details",
    key: "4",
    load: async () => (await import("./views/workloads.js")).podsView,
  },
  {
    name: "events",
    title: "Events",
    group: "Details",
    key: "5",
    load: async () => (await import("./views/events.js")).eventsView,
  },
  {
    name: "changes",
    title: "Changes",
    group: "Details",
    key: "6",
    load: async () => (await import("./views/changes.js")).changesView,
  },
  {
    name: "resources",
    title: "Resources",
    group: "Details",
    key: "7",
    load: async () => (await import("./views/resources.js")).resourcesView,
  },
  { name: "object", title: "Object", load: async () => (await import("./views/object.js")).objectView },
];
