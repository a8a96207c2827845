// The messages of `/dashboard/api/operations`, as `crates/deploy-operation` defines them, and the objects that their views read.

import type { ApiObject, Condition } from "../types.js";

export interface AppName {
  namespace: string;
  name: string;
}

export interface Policy {
  dryRun: boolean;
  prune: boolean;
  rollBack: boolean;
}

/** `files` are in base64. */
interface Upload {
  app: AppName;
  files: Record<string, string>;
  policy: Policy;
}

/** An empty text is the command's default. */
interface Git {
  app: AppName;
  url: string;
  branch: string;
  path: string;
  username: string;
  password: string;
  account: string | null;
}

export type Action =
  | { deployStack: Upload }
  | { deployManifests: Upload }
  | { installBundle: { app: AppName; upload: string; key: string; policy: Policy } }
  | { addGit: Git }
  | { edit: { app: AppName; version: string; texts: Record<string, string>; policy: Policy } }
  | { updateImages: { app: AppName } }
  | { control: { stack: string; verb: string; service?: string } }
  | { sync: { app: AppName } }
  | { rollBack: { app: AppName; release: number; withData: boolean; dryRun: boolean } }
  | { remove: { app: AppName; deleteClaims: boolean; dryRun: boolean } }
  | { drain: { node: string; force: boolean; deleteEmptydirData: boolean; dryRun: boolean } }
  | { invite: { role: string } }
  | { backUp: { schedule: string } }
  | { setUpBackups: { directory: string; password: string } }
  | { restore: { schedule: string; backup: string; namespace: string; replace: boolean; dryRun: boolean } };

/** The argument and the answer of each query. */
export interface Queries {
  services: [string, StackService[]];
  source: [AppName, Source];
  difference: [[AppName, number, number], { texts: string; objects: string }];
  backups: [string, Backup[]];
}

export type Phase = "Running" | "Succeeded" | "Failed" | "Cancelled";

export interface Job {
  id: string;
  phase: Phase;
  output: string;
  bytes: number;
  isCut: boolean;
  result: string;
}

/** The result of a dry run, as `-o json` prints it. */
export interface Plan {
  steps: Step[];
  warnings: string[];
  notes: string[];
}

export interface Step {
  action:
    | "stop"
    | "create"
    | "change"
    | "unchanged"
    | "replace"
    | "run"
    | "copy"
    | "start"
    | "restart"
    | "wait"
    | "delete"
    | "keep"
    | "refused";
  subject: string;
  wave?: string;
  restarts: string[];
  data: string[];
  erases: string[];
  reason?: string;
  awaits?: "deleteClaims" | "deleteDefinitions";
  details: {
    field?: { field: string; before: string; after: string };
    warning?: string;
    part?: { action: string; name: string };
  }[];
  isMinor: boolean;
}

export interface ListedJob {
  id: string;
  phase: Phase;
  title: string;
  started: string;
}

export interface StackService {
  name: string;
  kind: string;
  workload: string;
  replicas: string;
  image: string;
  ports: string[];
  phase: "Up" | "Waiting" | "Failed";
  state: string;
}

export interface Source {
  version: string;
  texts: { name: string; hint: string; text: string }[];
  directory: { node: string; path: string } | null;
}

export interface Backup {
  name: string;
  claims: number;
  state: "good" | "suspect" | "partial";
  createdAt: string | null;
}

export interface Release {
  number: number;
  method: "Manifests" | "Helm" | "Stack";
  phase: "Pending" | "Deployed" | "Failed" | "Superseded";
  source?: string;
  time?: string;
  message?: string;
  images?: string[];
}

export interface Application extends ApiObject {
  spec: {
    source?: { git?: { url: string }; oci?: string; bundle?: string; channel?: string; folder?: string };
    origin?: string;
    releases?: Release[];
    objects?: { group?: string; kind: string; namespace?: string; name: string; dropped?: boolean }[];
  };
  status?: { conditions?: Condition[] };
}

interface BackupAttempt {
  time: string;
  backup?: string;
  error?: string;
  leftOut?: string[];
}

export interface BackupSchedule extends ApiObject {
  spec: { schedule: string; timeZone?: string; repository: string; suspend?: boolean };
  status?: { progress?: string; lastAttempt?: BackupAttempt; lastSuccess?: BackupAttempt };
}

export interface Service extends ApiObject {
  spec: { ports?: { port: number; nodePort?: number; targetPort?: number | string; protocol?: string }[] };
  status?: { loadBalancer?: { ingress?: { ip?: string; hostname?: string }[] } };
}

export interface Ingress extends ApiObject {
  spec: {
    tls?: { hosts?: string[] }[];
    rules?: { host?: string; http?: { paths: { path?: string; backend: { service?: { name: string } } }[] } }[];
  };
  status?: Service["status"];
}

export interface PublishingPod extends ApiObject {
  spec: {
    containers: {
      name: string;
      ports?: { containerPort: number; hostPort?: number; hostIP?: string; protocol?: string }[];
    }[];
  };
  status?: { hostIP?: string };
}
