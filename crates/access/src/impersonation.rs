//! Impersonation: acting under another user's name.

use skep_api::{Kind, ObjectKey};

use crate::{Attributes, User};

const VERB: &str = "impersonate";
const GROUP: &str = "authentication.k8s.io";

/// The user that the `Impersonate-*` headers ask for with its implied groups, and the permissions needed to act as it.
pub fn impersonate(asked: User) -> (User, Vec<Attributes>) {
    let account = asked
        .service_account()
        .map(|(namespace, name)| ObjectKey::new(namespace, name));
    let mut needed = vec![match &account {
        Some(account) => Attributes::object(VERB, Kind::ServiceAccount, account),
        None => Attributes::resource(VERB, "", "users").named(&asked.name),
    }];
    needed.extend(
        asked
            .groups
            .iter()
            .map(|group| Attributes::resource(VERB, "", "groups").named(group)),
    );
    if !asked.uid.is_empty() {
        needed.push(Attributes::resource(VERB, GROUP, "uids").named(&asked.uid));
    }
    for (key, values) in &asked.extra {
        let extra = Attributes::resource(VERB, GROUP, "userextras").subresource(key);
        needed.extend(values.iter().map(|value| extra.clone().named(value)));
    }
    let user = match account {
        Some(account) if asked.groups.is_empty() => User::of_service_account(&account),
        _ => User::new(asked.name, asked.groups),
    };
    (
        User {
            uid: asked.uid,
            extra: asked.extra,
            ..user
        },
        needed,
    )
}
