//! The write path as `skep` and the real kubectl see it: server-side apply, subresources and admission webhooks.

mod apply;
mod controllers;
mod conversion;
mod extension;
mod policies;
mod subresources;
mod webhooks;

use std::time::Duration;

use serde_json::{Value, json};
use skep_tests::{Cluster, Outcome, assert_fails};

const SOON: Duration = Duration::from_secs(90);

/// A custom kind with a required field, a keyed list and both subresources.
const WIDGETS: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}, scale: {specReplicasPath: .spec.size, statusReplicasPath: .status.size}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, x-kubernetes-preserve-unknown-fields: true}
          spec:
            type: object
            required: [size]
            properties:
              size: {type: integer}
              parts:
                type: array
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys: [name]
                items: {type: object, required: [name], properties: {name: {type: string}}}
";

/// Runs a command line of `skep` or `kubectl`, whose words have no spaces.
fn run(cluster: &Cluster, line: &str, input: &str) -> Outcome {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[0] {
        "skep" => cluster.skep_with_input(&words[1..], input),
        tool => cluster.tool(tool).run_with_input(&words[1..], input),
    }
}

/// The warnings and the output of a command that succeeds.
#[track_caller]
fn ok(cluster: &Cluster, line: &str, input: &str) -> String {
    let outcome = run(cluster, line, input);
    assert_eq!(outcome.code, 0, "{line}: {outcome:?}");
    outcome.stderr + &outcome.stdout
}

#[track_caller]
fn prints(cluster: &Cluster, line: &str, input: &str, expected: &str) {
    let output = ok(cluster, line, input);
    assert!(output.contains(expected), "{line}: {output}");
}

#[track_caller]
fn refused(cluster: &Cluster, line: &str, input: &str, expected: &str) {
    assert_fails(&run(cluster, line, input), expected);
}

fn config_map(name: &str, data: &Value) -> String {
    json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": name }, "data": data }).to_string()
}

fn widget(fields: &str) -> String {
    format!("apiVersion: example.com/v1\nkind: Widget\nmetadata: {{name: one}}\n{fields}")
}

fn managers(cluster: &Cluster, object: &str) -> String {
    let line =
        format!("skep get {object} --show-managed-fields -o jsonpath={{.metadata.managedFields[*].manager}}");
    ok(cluster, &line, "").trim().to_owned()
}
