//! Add-ons and rules that cannot work here as they do in Kubernetes. They are stored, and their authors are warned.

use skep_api::{Object, Webhook};

use crate::review::{Outcome, Review};

/// The directory in which a CNI plug-in configures the runtime of a Kubernetes node.
const CNI_CONFIGURATION: &str = "/cni/net.d";

/// The subresources that agents write.
const OF_AGENTS: [&str; 2] = ["pods/status", "nodes/status"];

#[expect(clippy::unnecessary_wraps, reason = "the signature of a step")]
pub(crate) fn check(_: &Review<'_>, object: &Object) -> Outcome {
    let warning = match object {
        Object::MutatingWebhookConfiguration(one) => misses_agents(&one.webhooks),
        Object::ValidatingWebhookConfiguration(one) => misses_agents(&one.webhooks),
        _ => cannot_work(object),
    };
    Ok(Vec::from_iter(warning))
}

/// Why a workload cannot do its job on skep.
pub fn cannot_work(object: &Object) -> Option<String> {
    let Object::DaemonSet(set) = object else {
        return None;
    };
    let spec = &set.spec.template.spec;
    let is_written = |name: &String| {
        let mut mounts = spec
            .all_containers()
            .flat_map(|container| &container.volume_mounts);
        mounts.any(|mount| mount.name == *name && !mount.read_only)
    };
    let installs_plugin = spec.volumes.iter().any(|volume| {
        let path = volume
            .host_path
            .as_ref()
            .map(|source| source.path.trim_end_matches('/'));
        path.is_some_and(|path| path.ends_with(CNI_CONFIGURATION)) && is_written(&volume.name)
    });
    (installs_plugin && !spec.is_for_windows()).then(|| {
        "it installs a CNI plug-in, which has no effect: skep connects pods itself, and calls none".to_owned()
    })
}

fn misses_agents(webhooks: &[Webhook]) -> Option<String> {
    webhooks.iter().find_map(|webhook| {
        let mut resources = webhook.rules.iter().flat_map(|rule| &rule.resources);
        let resource = resources.find(|name| OF_AGENTS.contains(&name.as_str()))?;
        Some(format!(
            "webhook {:?} is not called for the reports of nodes in {resource}, so that it cannot hide a failure",
            webhook.name
        ))
    })
}
