//! The signed-in user: name, namespaces and sessions.

use serde_json::{Value, json};
use skep_access::{Attributes, Caller};
use skep_api::{Kind, Namespace};

use super::{
    Dashboard,
    scope::Scope,
    sign_in::{is_current, is_own},
};
use crate::login::{Password, Session};

/// The permission to see the sites of the server's channels.
pub(super) fn read_fleet() -> Attributes {
    Attributes::path("get", "/dashboard/api/fleet")
}

/// The permission to read the copies of these sites.
pub(super) fn read_copies() -> Attributes {
    Attributes::path("get", "/dashboard/api/fleet/copies")
}

/// All that the page needs before its first view, so that it need not walk the API's discovery.
pub(super) fn account(dashboard: &Dashboard, scope: &Scope<'_>, caller: &Caller) -> Value {
    let state = scope.state;
    let namespaces = state
        .list::<Namespace>(None)
        .map(|namespace| namespace.metadata.name.as_str())
        .filter(|name| scope.may_list(Kind::Namespace, "") || scope.may_list(Kind::Pod, name));
    let channels = dashboard
        .config
        .channels
        .iter()
        .map(|path| path.file_name().unwrap_or_default().to_string_lossy());
    json!({
        "user": caller.user.name,
        "hasPassword": Password::of(state, &caller.user.name).is_some(),
        "namespaces": Vec::from_iter(namespaces),
        "channels": scope.allows(&read_fleet()).then(|| Vec::from_iter(channels)),
        "opensCopies": scope.allows(&read_copies()),
        "copy": dashboard.replica.copy.as_ref().map(|copy| json!({ "site": copy.name, "time": copy.time() })),
        "resources": Vec::from_iter(state.kinds().map(|kind| resource(scope, kind))),
    })
}

/// The user's sessions, newest first; everybody's for an administrator.
pub(super) fn sessions(scope: &Scope<'_>, caller: &Caller) -> Value {
    let sees_all = scope.allows(&Attributes::path("post", "/skep.v1.Dashboard/ListSessions"));
    let sessions = Session::all(scope.state).into_iter().rev();
    let entries = sessions
        .filter(|session| sees_all || is_own(caller, session))
        .map(|session| {
            json!({
                "id": session.id,
                "user": session.user.name,
                "method": session.method.name(),
                "created": session.created,
                "expires": session.expires,
                "address": session.address,
                "userAgent": session.user_agent,
                "isCurrent": is_current(caller, &session),
            })
        });
    entries.collect()
}

fn resource(scope: &Scope<'_>, kind: Kind) -> Value {
    json!({
        "id": kind.qualified(),
        "kind": kind.as_str(),
        "name": kind.plural(),
        "group": kind.group(),
        "apiVersion": kind.api_version(),
        "namespaced": kind.namespaced(),
        "listsAll": scope.may_list(kind, ""),
    })
}
