//! Commands with another user or environment, signals and lists of processes.

use skep_api::{Pod, SupplementalGroupsPolicy};
use skep_proto::{ProcessStart, open_tunnel::Purpose, process_start::Action};
use skep_state::State;

use super::target::{self, Named, Target};
use crate::failure::Failure;

/// Checks the request, and fills in the default container.
pub(super) fn task(state: &State, mut start: ProcessStart) -> Result<(Target, Purpose), Failure> {
    let exec = start.exec.get_or_insert_default();
    let named = Named {
        namespace: &exec.namespace,
        pod: &exec.pod,
        container: &exec.container,
    };
    let target = target::for_exec(state, &named)?;
    if let Some(Action::Run(run)) = &start.action
        && !run.user.is_empty()
        && let Some(why) = refusal(target::pod(state, &named)?, &target.container, &run.user)
    {
        return Err(Failure::BadRequest(format!("user {:?}: {why}", run.user)));
    }
    exec.container.clone_from(&target.container);
    Ok((target, Purpose::Process(start)))
}

/// A command keeps to what the pod's security context has promised at its admission.
fn refusal(pod: &Pod, container: &str, user: &str) -> Option<&'static str> {
    let shared = pod.spec.security_context.clone().unwrap_or_default();
    let own = pod
        .spec
        .container(container)?
        .security_context
        .clone()
        .unwrap_or_default();
    let (name, group) = user.split_once(':').unwrap_or((user, ""));
    // The image decides what a name stands for.
    let is_non_root = name
        .parse::<i32>()
        .is_ok_and(|uid| uid > 0 && uid.to_string() == name);
    if own.run_as_non_root.or(shared.run_as_non_root) == Some(true) && !is_non_root {
        return Some("the container has runAsNonRoot: write a number other than 0");
    }
    (shared.supplemental_groups_policy == Some(SupplementalGroupsPolicy::Strict) && group.is_empty())
        .then_some("the pod has the supplementalGroupsPolicy Strict: write USER:GROUP")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_without_root_takes_only_other_numbers() {
        let mut pod = skep_test_kit::pod("web").build();
        assert_eq!(refusal(&pod, "main", "root"), None);
        pod.spec.security_context.get_or_insert_default().run_as_non_root = Some(true);
        for user in ["0", "root", "www-data", "0:33", ":33", "00", "+33", "4294967296"] {
            assert!(refusal(&pod, "main", user).is_some(), "{user}");
        }
        assert_eq!(refusal(&pod, "main", "33:0"), None);
    }
}
