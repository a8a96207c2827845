//! The author of a record: of a Secret with a release or its values, and of an Application's list of releases.
//!
//! Admission names the author in an annotation, and seals that together with the record's content under a key of the cluster. A
//! record without a valid seal has no known author: an earlier release or another cluster has written it, or a controller has.

use std::collections::BTreeSet;

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::hmac;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{ClusterRoleBinding, Kind, Object, ObjectKey, RoleBinding, Secret, Subject, marks::AUTHOR};
use skep_state::State;

use crate::{Attributes, MASTERS, User, allows, coverage::covers};

/// A client states this as [`AUTHOR`] if it passes on content that is not its own.
const UNKNOWN: &str = "";
/// A client states this as [`AUTHOR`] in an update that replaces the whole content with its own.
const WRITER: &str = "writer";

const RECORD_TYPES: [&str; 3] = ["helm.sh/release.v1", "skep.io/release", "skep.io/values"];

/// The value of [`AUTHOR`].
#[derive(Serialize, Deserialize)]
struct Stamp {
    username: String,
    groups: Vec<String>,
    seal: String,
}

/// True for a Secret that commands take for a release or its values.
pub fn is_release_secret(object: &Object) -> bool {
    matches!(object, Object::Secret(secret) if RECORD_TYPES.contains(&secret.r#type.as_str()))
}

/// The user whose content a record has, if its seal is valid.
pub fn author_of(state: &State, record: &Object) -> Option<User> {
    let stamp: Stamp = serde_json::from_str(stated(record)?).ok()?;
    let seal = BASE64_URL_SAFE_NO_PAD.decode(&stamp.seal).ok()?;
    let text = sealed_text(record, &content(record)?, &stamp.username, &stamp.groups);
    hmac::verify(&key(state)?, text.as_bytes(), &seal).ok()?;
    Some(User::new(stamp.username, stamp.groups))
}

/// Sets [`AUTHOR`] on a record that `user` writes, and takes it from any other object. `live` is `None` for a new object.
pub(crate) fn stamp(state: &State, user: &User, live: Option<&Object>, new: &mut Object) {
    let Some(written) = content(new) else {
        new.meta_mut().annotations.remove(AUTHOR);
        return;
    };
    let of = |author: &User| seal(state, new, &written, author);
    let value = match live {
        None => match stated(new) {
            None => of(user),
            Some(text) => passed_on(state, user, new, text).or_else(|| of(user)),
        },
        Some(live) => match stated(new).filter(|text| Some(*text) != stated(live)) {
            Some(UNKNOWN) => Some(UNKNOWN.to_owned()),
            Some(WRITER) => of(user),
            _ if content(live).as_ref() == Some(&written) => stated(live).map(str::to_owned),
            _ if new.kind() == Kind::Application => of(user),
            // Helm rewrites an old revision to change its status, which must not make it the work of Helm's user.
            _ => author_of(state, live).and_then(|before| of(lesser(state, &before, user)?)),
        },
    };
    let annotations = &mut new.meta_mut().annotations;
    match value {
        Some(value) => annotations.insert(AUTHOR.to_owned(), value),
        None => annotations.remove(AUTHOR),
    };
}

/// The annotation of a new record that states one, as a restored record does. Only an administrator keeps its seal. A user who may
/// do no more than create the record is not among those who count for an unknown author, and so is named.
fn passed_on(state: &State, user: &User, record: &Object, text: &str) -> Option<String> {
    let kind = record.kind();
    if allows(state, user, &Attributes::collection("create", kind, "")) {
        return Some(text.to_owned());
    }
    allows(state, user, &Attributes::object("delete", kind, &record.key())).then(|| UNKNOWN.to_owned())
}

/// The one whose rights the other has too.
fn lesser<'a>(state: &State, one: &'a User, other: &'a User) -> Option<&'a User> {
    [(one, other), (other, one)]
        .into_iter()
        .find(|(wide, narrow)| covers(state, wide, narrow))
        .map(|(_, narrow)| narrow)
}

fn stated(record: &Object) -> Option<&str> {
    record.meta().annotations.get(AUTHOR).map(String::as_str)
}

/// The part of a record that commands act on, and that admission does not check otherwise; `None` for other objects.
fn content(object: &Object) -> Option<Value> {
    match object {
        Object::Secret(secret) if is_release_secret(object) => Some(json!(secret.data)),
        Object::Application(app) => {
            let spec = &app.spec;
            let numbers = Vec::from_iter(spec.releases.iter().map(|one| (one.number, one.method)));
            let children = spec.objects.iter().filter(|one| one.is_of(Kind::Application));
            let children = Vec::from_iter(children.map(|one| one.key().to_string()));
            let is_empty = numbers.is_empty() && children.is_empty() && spec.charts.is_empty();
            (!is_empty).then(|| json!([numbers, children, spec.charts]))
        }
        _ => None,
    }
}

fn seal(state: &State, record: &Object, content: &Value, author: &User) -> Option<String> {
    let groups = bound_groups(state, author);
    let text = sealed_text(record, content, &author.name, &groups);
    let stamp = Stamp {
        seal: BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key(state)?, text.as_bytes())),
        username: author.name.clone(),
        groups,
    };
    serde_json::to_string(&stamp).ok()
}

fn sealed_text(record: &Object, content: &Value, name: &str, groups: &[String]) -> String {
    let key = record.key().to_string();
    json!([AUTHOR, record.kind().as_str(), key, name, groups, content]).to_string()
}

/// Only the groups that give rights: an identity provider may send hundreds, and readers of the record need not learn them.
fn bound_groups(state: &State, user: &User) -> Vec<String> {
    if user.is_master() {
        return vec![MASTERS.to_owned()];
    }
    let local = state.list::<RoleBinding>(None).flat_map(|one| &one.subjects);
    let global = state
        .list::<ClusterRoleBinding>(None)
        .flat_map(|one| &one.subjects);
    let bound = local
        .chain(global)
        .filter(|subject| subject.kind == Subject::GROUP && user.is_in(&subject.name));
    Vec::from_iter(BTreeSet::from_iter(bound.map(|subject| subject.name.clone())))
}

/// From the private key of the cluster's CA, which all servers have, and no user but `system:masters` can read.
fn key(state: &State) -> Option<hmac::Key> {
    let ca = state.get::<Secret>(&ObjectKey::new("kube-system", "skep-ca"))?;
    Some(hmac::Key::new(
        hmac::HMAC_SHA256,
        ca.data.get("ca.key")?.as_bytes(),
    ))
}
