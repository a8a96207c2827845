// Uses the cluster of KUBECONFIG with Kubernetes' JavaScript client. The argument is an image with a shell.

import assert from "node:assert/strict";
import process from "node:process";
import { PassThrough } from "node:stream";
import * as k8s from "@kubernetes/client-node";

const namespace = "javascript";
const config = new k8s.KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(k8s.CoreV1Api);

/**
 * Resolves when the informer reports a pod that passes the test.
 * @param {k8s.Informer<k8s.V1Pod>} informer
 * @param {"change" | "delete"} verb
 * @param {(pod: k8s.V1Pod) => boolean} test
 * @returns {Promise<void>}
 */
function reported(informer, verb, test) {
  return new Promise((resolve, reject) => {
    informer.on(verb, (pod) => test(pod) && resolve());
    informer.on("error", reject);
  });
}

/**
 * @param {string} pod
 * @param {string[]} command
 * @returns {Promise<[string | undefined, string]>} the status and the output
 */
function execute(pod, command) {
  const output = new PassThrough();
  return new Promise((resolve, reject) => {
    /** @param {k8s.V1Status} end */
    const ended = (end) => resolve([end.status, String(output.read())]);
    new k8s.Exec(config).exec(namespace, pod, "main", command, output, null, null, false, ended).catch(reject);
  });
}

await core.createNamespace({ body: { metadata: { name: namespace } } });
const list = () => core.listNamespacedPod({ namespace });
const informer = k8s.makeInformer(config, `/api/v1/namespaces/${namespace}/pods`, list);
const running = reported(informer, "change", (pod) => pod.status?.phase === "Running");
await informer.start();

const name = "shell";
const spec = { containers: [{ name: "main", image: process.argv[2] }] };
await core.createNamespacedPod({ namespace, body: { metadata: { name }, spec } });
await running;
assert.deepEqual(await execute(name, ["echo", "hello"]), ["Success", "hello\n"]);

const body = [{ op: "add", path: "/metadata/labels", value: { seen: "yes" } }];
assert.equal((await core.patchNamespacedPod({ namespace, name, body })).metadata?.labels?.seen, "yes");
await assert.rejects(core.readNamespacedPod({ namespace, name: "absent" }), { code: 404 });

const objects = k8s.KubernetesObjectApi.makeApiClient(config);
const map = { apiVersion: "v1", kind: "ConfigMap", metadata: { namespace, name }, data: { key: "value" } };
await objects.patch(map, undefined, undefined, "script", false, k8s.PatchStrategy.ServerSideApply);
assert.equal((await objects.read(map)).metadata?.managedFields?.[0]?.manager, "script");

const gone = reported(informer, "delete", (pod) => pod.metadata?.name === name);
await core.deleteNamespacedPod({ namespace, name });
await gone;
await informer.stop();
