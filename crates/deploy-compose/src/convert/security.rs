//! Users, capabilities and security options.

use serde_json::{Value as Json, json};
use skep_api::Capabilities;

use super::fields::flag;
use crate::{Report, node::Node};

pub(super) fn of_container(service: &Node, report: &mut Report) -> Json {
    let ids = named_user(service).is_none().then_some(service["user"].str());
    let (user, group) = user_and_group(ids.unwrap_or_default());
    let mut context = json!({
        "runAsUser": id(user),
        "runAsGroup": id(group),
        "privileged": flag(service["privileged"].is_true()),
        "readOnlyRootFilesystem": flag(service["read_only"].is_true()),
        "capabilities": {"add": service["cap_add"].texts(), "drop": service["cap_drop"].texts()},
    });
    for name in ["cap_add", "cap_drop"]
        .into_iter()
        .flat_map(|key| service[key].items())
    {
        if Capabilities::plain(name.str()).is_none() {
            report.error(
                &name.at,
                format!(
                    "`{}` is not a capability: write one such as NET_ADMIN",
                    name.str()
                ),
            );
        }
    }
    for option in service["security_opt"].items() {
        match option
            .str()
            .split_once([':', '='])
            .unwrap_or((option.str(), "true"))
        {
            ("no-new-privileges", value) => context["allowPrivilegeEscalation"] = json!(value == "false"),
            ("seccomp", "unconfined") => context["seccompProfile"] = json!({"type": "Unconfined"}),
            _ => report.warn(
                &option.at,
                "ignored: only no-new-privileges and seccomp=unconfined are supported",
            ),
        }
    }
    context
}

pub(super) fn of_pod(service: &Node) -> Json {
    let groups = service["group_add"]
        .items()
        .iter()
        .filter_map(|group| id(group.str()));
    let sysctls = service["sysctls"]
        .entries()
        .map(|(name, value)| json!({"name": name, "value": value.str()}));
    json!({"supplementalGroups": groups.collect::<Json>(), "sysctls": sysctls.collect::<Json>()})
}

/// `user`, if it has a name that only the image knows.
pub(super) fn named_user(service: &Node) -> Option<&str> {
    let (user, group) = user_and_group(service["user"].str());
    let is_name = |part: &str| !part.is_empty() && id(part).is_none();
    (is_name(user) || is_name(group)).then(|| service["user"].str())
}

/// The number of a user or group, unless the image has to tell it.
pub(super) fn id(name: &str) -> Option<u32> {
    if name == "root" {
        Some(0)
    } else {
        name.parse().ok()
    }
}

/// True if `user` names somebody else than root.
pub(super) fn is_unprivileged(service: &Node) -> bool {
    let (user, _) = user_and_group(service["user"].str());
    !user.is_empty() && id(user) != Some(0)
}

fn user_and_group(text: &str) -> (&str, &str) {
    text.split_once(':').unwrap_or((text, ""))
}
