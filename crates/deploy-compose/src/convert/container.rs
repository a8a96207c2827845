//! A service's container: image, command, environment and hooks.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use skep_api::names;

use super::{
    Converter, Service,
    fields::flag,
    ports::{self, Port},
    resources, security,
};
use crate::{Report, node::Node};

/// The variable with the number of a replica, which only the pods of a StatefulSet have.
pub(super) const SLOT: &str = "SKEP_TASK_SLOT";

/// Swarm's placeholders, each with the variable that stands for it and that variable's field of the pod.
const PLACEHOLDERS: [(&str, &str, &str); 5] = [
    (".Node.ID", "SKEP_NODE_NAME", "spec.nodeName"),
    (".Node.Hostname", "SKEP_NODE_NAME", "spec.nodeName"),
    (".Task.ID", "SKEP_TASK_ID", "metadata.uid"),
    (".Task.Name", "SKEP_TASK_NAME", "metadata.name"),
    (
        ".Task.Slot",
        SLOT,
        "metadata.labels['apps.kubernetes.io/pod-index']",
    ),
];

/// How Swarm's users get at the name of the stack.
const STACK_PLACEHOLDER: &str = r#"index .Service.Labels "com.docker.stack.namespace""#;

impl Converter<'_> {
    /// The container without its mounts.
    pub(super) fn container(&mut self, service: &Service<'_>, published: &[Port<'_>]) -> Json {
        let node = service.node;
        let image = self.image(service);
        let (command, args) = command(node, self.report);
        let exposed = ports::expand_all(&node["expose"], self.report);
        // One entry for each port; a host port takes precedence.
        let mut ports: Vec<&Port<'_>> = published.iter().chain(&exposed).collect();
        ports.sort_by_key(|port| (port.target, &port.protocol, !port.is_host_port()));
        ports.dedup_by(|port, first| {
            !port.is_host_port() && (port.target, &port.protocol) == (first.target, &first.protocol)
        });
        let probes = self.probes(service).unwrap_or_default();
        json!({
            "name": service.name,
            "image": image,
            "imagePullPolicy": self.pull_policy(&node["pull_policy"]),
            "command": command,
            "args": args,
            "workingDir": node["working_dir"].filled(),
            "env": self.environment(service),
            "ports": ports.into_iter().map(Port::of_container).collect::<Json>(),
            "resources": resources::of(node, self.report),
            "securityContext": security::of_container(node, self.report),
            "startupProbe": probes["startupProbe"],
            "readinessProbe": probes["readinessProbe"],
            "livenessProbe": probes["livenessProbe"],
            "lifecycle": {"postStart": hook(&node["post_start"], self.report), "preStop": hook(&node["pre_stop"], self.report)},
            "stdin": flag(node["stdin_open"].is_true()),
            "tty": flag(node["tty"].is_true()),
        })
    }

    fn pull_policy(&mut self, policy: &Node) -> &'static str {
        match policy.str() {
            "" if self.options.always_pull => "Always",
            "" | "missing" | "if_not_present" | "build" => "IfNotPresent",
            "never" => "Never",
            "always" | "daily" | "weekly" | "refresh" => "Always",
            other => {
                if !other.starts_with("every_") {
                    self.report.error(
                        &policy.at,
                        format!("unknown value `{other}`: write always, missing or never"),
                    );
                }
                "Always"
            }
        }
    }

    fn environment(&mut self, service: &Service<'_>) -> Json {
        let mut fields = BTreeMap::new();
        let mut variables = Vec::new();
        for (name, node) in service.node["environment"]
            .entries()
            .filter(|(_, node)| node.is_set())
        {
            if let Some(problem) = names::env_name(name) {
                self.report.error(&node.at, format!("the name {problem}"));
            }
            let value = fill_placeholders(&escape(node.str()), &self.options.name, service.key, &mut fields);
            variables.push(json!({"name": name, "value": self.report.keep(&node.at, value)}));
        }
        let fields = fields
            .into_iter()
            .map(|(name, path)| json!({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}}));
        fields.chain(variables).collect()
    }
}

/// Keeps the agent from expanding `$(NAME)` and `$$`.
fn escape(text: &str) -> String {
    if text.contains("$(") || text.contains("$$") || text.contains("${{") {
        text.replace('$', "$$")
    } else {
        text.to_owned()
    }
}

/// Replaces Swarm's placeholders, and adds the variables that this needs to `fields`. Other `{{…}}` belong to the application.
fn fill_placeholders(
    text: &str,
    stack: &str,
    service: &str,
    fields: &mut BTreeMap<&str, &str>,
) -> Result<String, String> {
    let mut parts = text.split("{{");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once("}}").unwrap_or_default();
        let name = name.trim();
        if let Some((_, variable, path)) = PLACEHOLDERS.into_iter().find(|(known, ..)| *known == name) {
            fields.insert(variable, path);
            out.extend(["$(", variable, ")", rest]);
        } else if matches!(name, ".Service.Name" | ".Service.ID") {
            out.extend([stack, "_", service, rest]);
        } else if name == STACK_PLACEHOLDER {
            out.extend([stack, rest]);
        } else if [".Service.", ".Node.", ".Task."]
            .iter()
            .any(|prefix| name.contains(prefix))
        {
            return Err(format!(
                "the placeholder `{name}` is not supported: use .Service.Name, .Node.Hostname, .Task.Name or .Task.Slot"
            ));
        } else {
            out.extend(["{{", part]);
        }
    }
    Ok(out)
}

/// The container's `command` and `args`.
fn command(service: &Node, report: &mut Report) -> (Vec<String>, Vec<String>) {
    let words = |node: &Node| node.texts().into_iter().map(escape).collect::<Vec<_>>();
    let entrypoint = &service["entrypoint"];
    let command = &service["command"];
    if entrypoint.is_set() && matches!(entrypoint.texts()[..], [] | [""]) {
        if command.items().is_empty() {
            report.error(
                &entrypoint.at,
                "is empty, so there is nothing to run: add `command`",
            );
        }
        return (words(command), Vec::new());
    }
    if command.is_set() && command.items().is_empty() && !entrypoint.is_set() {
        report.warn(&command.at, "is empty, so the image's command is used: repeat the image's `entrypoint` to run it without arguments");
    }
    (words(entrypoint), words(command))
}

fn hook(hooks: &Node, report: &mut Report) -> Option<Json> {
    if let Some(second) = hooks.items().get(1) {
        report.error(
            &second.at,
            "only one hook is supported: join the commands in one `sh -c`",
        );
    }
    Some(json!({"exec": {"command": hooks.items().first()?["command"].texts()}}))
}
