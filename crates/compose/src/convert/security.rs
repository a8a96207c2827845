//! Users, capabilities and security options.

use serde_json::{Value as Json, json};
use skep_api::Capabilities;

use super::output::flag;
use crate::{Report, node::Node};

pub(super) fn of_container(service: &Node, report: &mut Report) -> Json {
    let node = &service["user"];
    let (user, group) = node.str().split_once(':').unwrap_or((node.str(), ""));
    let mut context = json!({
        "runAsUser": id(user, node, report),
        "runAsGroup": id(group, node, report),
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

pub(super) fn of_pod(service: &Node, report: &mut Report) -> Json {
    let groups = service["group_add"]
        .items()
        .iter()
        .filter_map(|group| id(group.str(), group, report));
    let sysctls = service["sysctls"]
        .entries()
        .map(|(name, value)| json!({"name": name, "value": value.str()}));
    json!({"supplementalGroups": groups.collect::<Json>(), "sysctls": sysctls.collect::<Json>()})
}

fn id(name: &str, node: &Node, report: &mut Report) -> Option<u32> {
    match name {
        "" => None,
        "root" => Some(0),
        _ => {
            let id = name.parse().map_err(|_| format!("users and groups are numbers here: write that of `{name}` in the image's /etc/passwd or /etc/group"));
            report.keep(&node.at, id)
        }
    }
}
