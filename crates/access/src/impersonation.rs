//! Impersonation: acting under another user's name.

use skep_api::{Kind, ObjectKey};

use crate::{Attributes, User};

const VERB: &str = "impersonate";
pub(crate) const GROUP: &str = "authentication.k8s.io";

/// The user that the `Impersonate-*` headers ask for with its implied groups, and the permissions needed to act as it.
pub fn impersonate(requested: User) -> (User, Vec<Attributes>) {
    let account = requested
        .service_account()
        .map(|(namespace, name)| ObjectKey::new(namespace, name));
    let mut needed = vec![match &account {
        Some(account) => Attributes::object(VERB, Kind::ServiceAccount, account),
        None => Attributes::resource(VERB, "", "users").named(&requested.name),
    }];
    needed.extend(
        requested
            .groups
            .iter()
            .map(|group| Attributes::resource(VERB, "", "groups").named(group)),
    );
    if !requested.uid.is_empty() {
        needed.push(Attributes::resource(VERB, GROUP, "uids").named(&requested.uid));
    }
    for (key, values) in &requested.extra {
        let extra = Attributes::resource(VERB, GROUP, "userextras").subresource(key);
        needed.extend(values.iter().map(|value| extra.clone().named(value)));
    }
    let user = match account {
        Some(account) if requested.groups.is_empty() => User::of_service_account(&account),
        _ => User::new(requested.name, requested.groups),
    };
    (
        User {
            uid: requested.uid,
            extra: requested.extra,
            ..user
        },
        needed,
    )
}
