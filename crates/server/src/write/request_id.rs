//! [`RequestId`]: the name under which the log remembers a write, so that a retry is answered and not carried out again.

use sha2::{Digest, Sha256};
use skep_access::Caller;
use skep_api::{Kind, ObjectKey};
use skep_state::{Effect, Outcome, State};

use crate::failure::Failure;

const CHARS_MAX: usize = 64;

/// The first format in which no server knows only the ids of 1.0.0.
const SCOPED_SINCE: u32 = 23;

/// A client's id, bound to its user, verb and object: another request with the same id is a request of its own.
#[derive(Clone, Debug)]
pub(super) struct RequestId {
    scoped: String,
    /// The id as servers of 1.0.0 write it, through which a retry may come during an upgrade. It is bound to the user at most.
    released: String,
    request: Request,
}

/// The request that an id belongs to.
#[derive(Clone, Debug)]
pub(super) struct Request {
    pub verb: RequestVerb,
    pub kind: Kind,
    /// Without a name, if that is generated.
    pub key: ObjectKey,
    /// Tells requests for one key apart: a subresource, the prefix of a generated name, or the revision of a plan.
    pub part: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestVerb {
    Create,
    Update,
    Patch,
    Apply,
    ApplyPlan,
    Delete,
    Evict,
}

impl RequestId {
    /// `None` if the client states no id.
    pub(super) fn new(
        caller: &Caller,
        stated: &str,
        request: impl FnOnce() -> Request,
    ) -> Result<Option<Self>, Failure> {
        if stated.chars().count() > CHARS_MAX {
            return Err(Failure::BadRequest(format!(
                "requestId: may have {CHARS_MAX} characters at most"
            )));
        }
        if stated.is_empty() {
            return Ok(None);
        }
        let request = request();
        let user = &caller.user.name;
        let Request {
            verb,
            kind,
            key,
            part,
        } = &request;
        let scope = [
            user,
            verb.as_str(),
            &kind.qualified(),
            &key.namespace,
            &key.name,
            part,
            stated,
        ];
        let scope = scope.map(|text| format!("{}:{text}", text.len()));
        Ok(Some(Self {
            scoped: digest(&scope.concat()),
            released: if caller.user.is_master() {
                stated.to_owned()
            } else {
                digest(&format!("{user:?}{stated}"))
            },
            request,
        }))
    }

    /// The earlier outcome, if the request was carried out before and is remembered.
    pub(super) fn answered(&self, state: &State) -> Option<Outcome> {
        let released =
            || first_outcome(state, &self.released).filter(|outcome| self.request.may_lead_to(outcome));
        first_outcome(state, &self.scoped).or_else(released)
    }

    /// The id of the request's entry in the log.
    pub(super) fn in_log(&self, state: &State) -> &str {
        let is_free =
            || first_outcome(state, &self.released).is_none_or(|outcome| self.request.may_lead_to(&outcome));
        if state.format() < SCOPED_SINCE && is_free() {
            &self.released
        } else {
            &self.scoped
        }
    }
}

impl Request {
    pub(super) fn new(verb: RequestVerb, kind: Kind, key: &ObjectKey) -> Self {
        Self {
            verb,
            kind,
            key: key.clone(),
            part: String::new(),
        }
    }

    /// An outcome does not record its verb, so this is all that can be known of an id that is not scoped.
    fn may_lead_to(&self, outcome: &Outcome) -> bool {
        let Ok(applied) = outcome else {
            return false;
        };
        let meta = applied.object.meta();
        let is_named = match self.key.name.as_str() {
            "" => meta.generate_name == self.part,
            name => meta.name == name,
        };
        let is_same = applied.object.kind() == self.kind && meta.namespace == self.key.namespace && is_named;
        match self.verb {
            // The outcome of a plan has only one of its objects.
            RequestVerb::ApplyPlan => false,
            RequestVerb::Create => is_same && applied.effect == Effect::Added,
            RequestVerb::Update | RequestVerb::Patch => is_same && applied.effect != Effect::Added,
            RequestVerb::Apply => is_same && applied.effect != Effect::Removed,
            RequestVerb::Delete | RequestVerb::Evict => {
                is_same && (applied.effect == Effect::Removed || meta.is_deleting())
            }
        }
    }
}

impl RequestVerb {
    /// Part of the ids in the log, so it never changes.
    fn as_str(self) -> &'static str {
        match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Patch => "patch",
            Self::Apply => "apply",
            Self::ApplyPlan => "plan",
            Self::Delete => "delete",
            Self::Evict => "evict",
        }
    }
}

fn first_outcome(state: &State, id: &str) -> Option<Outcome> {
    state.answered(id)?.into_iter().next()
}

fn digest(text: &str) -> String {
    Sha256::digest(text)[..16]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use skep_access::User;
    use skep_state::{Change, Entry, Format, Verb};
    use skep_test_kit::{namespace, pod, start};

    use super::*;

    fn id(verb: RequestVerb, name: &str) -> RequestId {
        let request = || Request::new(verb, Kind::Pod, &ObjectKey::new("default", name));
        RequestId::new(&Caller::new(User::anonymous()), "job-42", request)
            .unwrap()
            .unwrap()
    }

    fn write(state: &mut State, request_id: &str, change: Change) {
        let entry = Entry {
            request_id: request_id.to_owned(),
            sent: None,
            now: start(),
            changes: vec![change],
        };
        state.apply(&entry).remove(0).unwrap();
    }

    #[test]
    fn a_retry_is_recognized_across_the_upgrade_from_1_0_0_and_another_request_is_not() {
        let mut state = State::default();
        write(&mut state, "", Change::create(namespace("default").object()));
        let create = id(RequestVerb::Create, "new");
        assert_eq!(create.in_log(&state), create.released);
        write(&mut state, &create.released, Change::create(pod("new").object()));
        for other in [
            id(RequestVerb::Create, "other"),
            id(RequestVerb::Delete, "new"),
            id(RequestVerb::Patch, "new"),
        ] {
            assert!(other.answered(&state).is_none());
            assert_eq!(other.in_log(&state), other.scoped);
        }
        write(&mut state, "", Change::new(Verb::Raise(Format::newest("test"))));
        assert!(create.answered(&state).is_some());
        assert_eq!(create.in_log(&state), create.scoped);
    }
}
