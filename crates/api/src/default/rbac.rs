//! Defaults of role bindings.

use crate::{RBAC_GROUP, RoleRef, Subject};

pub(crate) fn binding(role: &mut RoleRef, subjects: &mut [Subject]) {
    let people = subjects
        .iter_mut()
        .filter(|subject| subject.kind != Subject::SERVICE_ACCOUNT);
    let groups = people
        .map(|subject| &mut subject.api_group)
        .chain([&mut role.api_group]);
    for group in groups.filter(|group| group.is_empty()) {
        RBAC_GROUP.clone_into(group);
    }
}
