//! Which user and groups a container's processes have.

use skep_agent_runtime::ImageInfo;
use skep_api::{Container, HARDENED_ANNOTATION, NON_ROOT_ID, Pod, stack::ContainerOptions};

use super::error::RunAsNonRootError;

/// `user[:group]` for the engine; empty: the image's. The container's own wishes win over the pod's.
pub fn user(pod: &Pod, container: &Container, image: &ImageInfo) -> Result<String, RunAsNonRootError> {
    let of_pod = pod.spec.security_context.as_ref();
    let own = container.security_context.as_ref();
    let run_as_user = own
        .and_then(|c| c.run_as_user)
        .or_else(|| of_pod.and_then(|p| p.run_as_user));
    let run_as_group = own
        .and_then(|c| c.run_as_group)
        .or_else(|| of_pod.and_then(|p| p.run_as_group));
    let non_root = own
        .and_then(|c| c.run_as_non_root)
        .or_else(|| of_pod.and_then(|p| p.run_as_non_root));
    let named = ContainerOptions::of(&pod.metadata, &container.name).map(|options| options.user);
    let named = named.unwrap_or_default();
    let default = if named.is_empty() { &image.user } else { &named };
    if non_root == Some(true)
        && let Err(error) = check_not_root(pod, container, run_as_user, default)
    {
        if run_as_user.is_some() || !pod.metadata.annotations.contains_key(HARDENED_ANNOTATION) {
            return Err(error);
        }
        return Ok(format!("{NON_ROOT_ID}:{}", run_as_group.unwrap_or(NON_ROOT_ID)));
    }
    Ok(match (run_as_user, run_as_group) {
        (None, None) => named.clone(),
        (Some(user), None) => user.to_string(),
        (Some(user), Some(group)) => format!("{user}:{group}"),
        (None, Some(group)) => format!("{}:{group}", image_user(default)),
    })
}

/// The groups that the processes are in besides their own: supplemental ones and the one that owns the volumes.
pub(super) fn groups(pod: &Pod) -> Vec<String> {
    let Some(context) = &pod.spec.security_context else {
        return Vec::new();
    };
    let mut groups = context.supplemental_groups.clone();
    groups.extend(context.fs_group);
    groups.sort_unstable();
    groups.dedup();
    groups.iter().map(ToString::to_string).collect()
}

fn check_not_root(
    pod: &Pod,
    container: &Container,
    run_as_user: Option<i64>,
    image_user_text: &str,
) -> Result<(), RunAsNonRootError> {
    let meta = &pod.metadata;
    let pod = format!("{}_{}({})", meta.name, meta.namespace, meta.uid);
    let container = container.name.clone();
    let user = image_user(image_user_text);
    match (run_as_user, user.parse::<i64>()) {
        (Some(0), _) => Err(RunAsNonRootError::RunAsRoot { pod, container }),
        (Some(_), _) => Ok(()),
        (None, Ok(0)) => Err(RunAsNonRootError::ImageIsRoot { pod, container }),
        (None, Ok(_)) => Ok(()),
        (None, Err(_)) => Err(RunAsNonRootError::NotNumeric {
            user: user.to_owned(),
            pod,
            container,
        }),
    }
}

/// The user's part of `user[:group]`; root where the image names none.
pub(super) fn image_user(text: &str) -> &str {
    match text.split(':').next() {
        None | Some("") => "0",
        Some(user) => user,
    }
}
