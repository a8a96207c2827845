//! [`Account`]: the groups that an image gives its user.
//!
//! Docker adds them unless the container's user comes with a group. Kubernetes adds them unless the pod has
//! `supplementalGroupsPolicy: Strict`. Where the two rules disagree, the agent reads the image's files itself.

use skep_agent_runtime::{ContainerSpec, ImageInfo};
use skep_api::{Pod, SupplementalGroupsPolicy, stack::CONTAINER_OPTIONS};

use super::{SpecError, identity::image_user};

/// Far more than images have, and far fewer than the kernel takes.
const GROUPS_MAX: usize = 1024;

/// A user's entries in `/etc/passwd` and `/etc/group`. An unknown user has the group 0 and no others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    gid: u32,
    groups: Vec<u32>,
}

impl Account {
    /// The user, by name or number, whose account the container needs; `None` if the engine does the right thing by itself.
    pub fn needed<'a>(pod: &Pod, spec: &'a ContainerSpec, image: &'a ImageInfo) -> Option<&'a str> {
        let user = if spec.user.is_empty() {
            &image.user
        } else {
            &spec.user
        };
        let names_group = user.split_once(':').is_some_and(|(_, group)| !group.is_empty());
        // A service of a Compose file has the groups that Docker gives it.
        let is_service = pod.metadata.annotations.contains_key(CONTAINER_OPTIONS);
        let is_needed = if is_strict(pod) {
            !names_group
        } else {
            names_group && !is_service
        };
        is_needed.then(|| image_user(user))
    }

    /// As in containerd, the first entry of a user counts, and a group of the user's own name is not a supplemental one.
    pub fn find(user: &str, passwd: &str, group: &str) -> Self {
        let Some([name, _, _, gid]) = entries(passwd).find(|[name, _, uid, _]| *name == user || *uid == user)
        else {
            return Self::default();
        };
        let has_user = |[own, _, _, members]: &[&str; 4]| {
            *own != name && members.split(',').any(|member| member == name)
        };
        Self {
            gid: gid.parse().unwrap_or_default(),
            groups: entries(group)
                .filter(has_user)
                .filter_map(|[_, _, gid, _]| gid.parse().ok())
                .take(GROUPS_MAX)
                .collect(),
        }
    }

    /// Completes a container that has [needed](Self::needed) the account of `user`.
    ///
    /// # Errors
    /// If the account is unknown, and the container would have groups that the pod forbids.
    pub fn apply(
        account: Option<&Self>,
        user: &str,
        pod: &Pod,
        spec: &mut ContainerSpec,
    ) -> Result<(), SpecError> {
        if is_strict(pod) {
            spec.user = format!("{user}:{}", account.ok_or(SpecError::StrictGroups)?.gid);
            return Ok(());
        }
        for group in account
            .iter()
            .flat_map(|account| &account.groups)
            .map(u32::to_string)
        {
            if !spec.groups.contains(&group) {
                spec.groups.push(group);
            }
        }
        Ok(())
    }
}

fn is_strict(pod: &Pod) -> bool {
    let context = pod.spec.security_context.as_ref();
    context.and_then(|context| context.supplemental_groups_policy) == Some(SupplementalGroupsPolicy::Strict)
}

/// The first four fields of each line.
fn entries(text: &str) -> impl Iterator<Item = [&str; 4]> {
    text.lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| {
            let mut fields = line.split(':');
            Some([fields.next()?, fields.next()?, fields.next()?, fields.next()?])
        })
}
