// The parts of the servers' answers that the dashboard reads.

export type Labels = Record<string, string>;
export type Parameters = Record<string, string>;
export type Tone = "good" | "busy" | "bad" | "idle";

export interface Metadata {
  name: string;
  namespace?: string;
  uid: string;
  generation?: number;
  creationTimestamp: string;
  deletionTimestamp?: string;
  labels?: Labels;
  annotations?: Labels;
  ownerReferences?: Reference[];
}

export interface Reference {
  kind: string;
  apiVersion?: string;
  namespace?: string;
  name: string;
}

export interface ApiObject {
  apiVersion: string;
  kind: string;
  metadata: Metadata;
}

/** A kind. `id` is the plural with the group, such as `deployments.apps`. */
export interface Resource {
  id: string;
  kind: string;
  name: string;
  group: string;
  apiVersion: string;
  namespaced: boolean;
  /** True if the user may list it in the whole cluster. */
  listsAll: boolean;
}

/** `more` is true if the list was cut at the limit. */
export interface List<T> {
  items: T[];
  more: boolean;
}

export interface Table {
  metadata: { continue?: string };
  columnDefinitions: { name: string; priority?: number }[];
  rows: { cells: unknown[]; object: { metadata: Metadata } }[];
}

export interface Condition {
  type: string;
  status: string;
  reason?: string;
  message?: string;
}

interface PodSpec {
  nodeName?: string;
  containers: { name: string; image: string }[];
  initContainers?: PodSpec["containers"];
}

interface ContainerStatus {
  name: string;
  containerID?: string;
  restartCount?: number;
  state?: { running?: object; waiting?: { reason?: string; message?: string } };
}

export interface Pod extends ApiObject {
  /** Added by `explained`. */
  verdict?: Verdict;
  spec: PodSpec;
  status?: {
    phase?: string;
    reason?: string;
    message?: string;
    conditions?: Condition[];
    containerStatuses?: ContainerStatus[];
    initContainerStatuses?: ContainerStatus[];
  };
}

export interface Selector {
  matchLabels?: Labels;
  matchExpressions?: { key: string; operator: "In" | "NotIn" | "Exists" | "DoesNotExist"; values?: string[] }[];
}

type Count =
  | "observedGeneration"
  | "replicas"
  | "readyReplicas"
  | "updatedReplicas"
  | "desiredNumberScheduled"
  | "currentNumberScheduled"
  | "updatedNumberScheduled"
  | "numberReady"
  | "succeeded";

export interface Workload extends ApiObject {
  spec: {
    replicas?: number;
    completions?: number;
    paused?: boolean;
    suspend?: boolean;
    schedule?: string;
    selector?: Selector;
    template?: { spec: PodSpec };
    jobTemplate?: { spec: { template: { spec: PodSpec } } };
  };
  status?: Partial<Record<Count, number>> & {
    conditions?: Condition[];
    /** A Job counts its pods, a CronJob lists its Jobs. */
    active?: number | Reference[];
    lastScheduleTime?: string;
    lastSuccessfulTime?: string;
  };
}

export interface ClusterEvent extends ApiObject {
  involvedObject: Reference;
  type?: string;
  reason?: string;
  message?: string;
  count?: number;
  lastTimestamp?: string;
}

export interface Amounts {
  cores: number;
  memoryBytes: number;
}

export interface Point extends Amounts {
  timeMillis: number;
}

export interface FilledNode {
  name: string;
  ready: boolean;
  cordoned: boolean;
  pool: string | null;
  zone: string | null;
  allocatable: Amounts;
  used: Amounts | null;
  pods: { namespace: string; name: string; owner: string; requests: Amounts }[] | null;
}

export interface Change {
  time: string;
  object: Reference;
  summary: string;
  user: string;
  manager: string;
  fields: { field: string; before: string; after: string }[];
  fieldsOmitted: number;
  effects: Change[];
  effectsOmitted: number;
}

/** The first items of a longer list. */
export interface Page<T> {
  items: T[];
  total: number;
}

export interface Account {
  user: string;
  hasPassword: boolean;
  namespaces: string[];
  /** `null` if the user may not see fleets. */
  channels: string[] | null;
  opensCopies: boolean;
  /** Set if the server shows the copy of a site. */
  copy: { site: string; time: string } | null;
  resources: Resource[];
}

export interface Session {
  id: string;
  user: string;
  method: "password" | "oidc" | "link";
  created: string;
  expires: string;
  address: string;
  userAgent: string;
  isCurrent: boolean;
}

/** The server's judgement of a pod or workload that is not ready. */
export interface Verdict {
  isCompleted: boolean;
  obstacle: string | null;
}

export interface Finding {
  problem: string;
  remedy: string;
  subject: Reference | null;
  code: string;
  severity: "critical" | "warning";
  since: string | null;
}

export interface Receiver {
  name: string;
  kind?: string;
  origin?: string;
  error?: string;
}

export interface Member extends Verdict {
  object: Reference;
  health: "Healthy" | "Updating" | "Unavailable" | "Failed";
  availability: [available: number, wanted: number] | null;
}

/** An application; without a name, the other workloads of its namespace. */
export interface Group {
  namespace: string;
  name: string;
  needsAttention: boolean;
  isStopped: boolean;
  health: string | null;
  release: { number: number; time: string | null } | null;
  workloads: Page<Member>;
}

export interface Overview {
  attention: Page<Finding>;
  silenced: Finding[];
  groups: Page<Group>;
  cluster: {
    nodes: number;
    readyNodes: number;
    tolerance: string | null;
    backups: string[];
    certificates: string | null;
  } | null;
}

export interface Space {
  usedBytes: number;
  freeBytes: number | null;
  isFull: boolean;
}

/** A claim; without a phase, a path of a node. */
export interface Volume {
  namespace: string;
  name: string;
  nodes: string[];
  phase?: string;
  isDeleting?: boolean;
  space?: Space | null;
  schedules?: string[];
}

export interface Site {
  name: string;
  step: "Waiting" | "Installing" | "Proving" | "Healthy" | "Failed" | "Held" | "Withdrawn" | "Overdue";
  level: Cause["level"] | null;
  hasCopy: boolean;
  /** Release, health, version, nodes and last report, as `skep fleet status` prints them. */
  cells: string[];
  notes: string[];
}

/** The sites with one problem. */
export interface Cause {
  level: "Failing" | "Overdue" | "Degraded";
  cause: string;
  sites: string[];
  /** The end of a container's log at the first site. */
  lines: string[];
}

export interface Fleet {
  summary: string;
  progress: { wave: number; ended: number; healthy: number; failed: number; overdue: number; isHalted: boolean };
  causes: Cause[];
  /** The number of places in each wave. */
  waves: number[];
  sites: Site[];
}

/** The answers of `/dashboard/api/NAME`. */
export interface Queries {
  account: Account;
  disks: Page<{ node: string; space: Space | null }>;
  fleet: Fleet;
  images: Page<{ name: string; pods: number; nodes: number; bytes: number }>;
  obstacles: Record<string, Verdict>;
  overview: Overview;
  sessions: Session[];
  volumes: Page<Volume>;
  changes: { changes: Change[]; omitted: number; gaps: { from: string; to: string }[] };
  describe: string;
  nodes: { items: FilledNode[]; total: number };
  receivers: Receiver[];
  revision: number;
  summary: string;
  usage: Point[];
}

/** What a view is shown for. An empty namespace stands for all; `signal` aborts when the user leaves. */
export interface Visit {
  namespace: string;
  /** The segments after the view's name, as in `#/applications/NAMESPACE/NAME`. */
  path: string[];
  parameters: Parameters;
  signal: AbortSignal;
}

export interface View {
  name: string;
  title: string;
  group?: "Site" | "Details";
  key?: string;
  /** A kind: the menu has the view only for users who may list it in the whole cluster. */
  needs?: string;
  /** True if the view shows all of the user's namespaces at once, also without a role in the whole cluster. */
  spans?: boolean;
  load(): Promise<(visit: Visit) => Node[] | Promise<Node[]>>;
}
