//! Refuses what not every server supports yet: documents of clients, and joining servers of unsuitable releases.

use skep_api::{FieldError, Object, Reason, format};
use skep_proto::EnterRequest;
use skep_state::{Change, Verb};
use skep_store::Member;

use super::{SupportedFormats, known_to_all};
use crate::{failure::Failure, membership::Membership, replica::Replica};

/// Refuses an object that uses features which not every server supports.
///
/// # Errors
/// Names the field, and the servers that have to be upgraded.
async fn check(membership: &Membership, object: &Object) -> Result<(), Failure> {
    match format::requested_beyond(object, membership.replica.view().format()) {
        None => Ok(()),
        Some(newer) => {
            let field = match newer.field.as_str() {
                "" => "kind",
                field => field,
            };
            let servers = known_to_all(membership).await;
            let message = format!("{newer}: {}", too_old(&servers, newer.since));
            Err(Failure::Invalid {
                kind: Some(object.kind()),
                key: object.key(),
                causes: vec![FieldError::new(field, Reason::NotSupported, message)],
            })
        }
    }
}

/// As [`check`], for the objects of a change.
pub(crate) async fn check_change(membership: &Membership, change: &Change) -> Result<(), Failure> {
    let changes = match &change.verb {
        Verb::All(changes) => changes.as_slice(),
        _ => std::slice::from_ref(change),
    };
    for change in changes {
        if let Verb::Create(object) | Verb::Update(object) = &change.verb {
            check(membership, object).await?;
        }
    }
    Ok(())
}

/// Names the servers that are too old for a format, and the remedy.
fn too_old(servers: &[(Member, Option<SupportedFormats>)], since: u32) -> String {
    let words = servers.iter().filter_map(|(member, known)| match known {
        Some(known) if known.newest >= since => None,
        Some(known) => Some(format!(
            "server {} is at {}, upgrade it",
            member.name, known.newest
        )),
        None => Some(format!("server {} does not answer", member.name)),
    });
    let words: Vec<_> = words.collect();
    if words.is_empty() {
        return "they are about to agree on it, try again".to_owned();
    }
    words.join("; ")
}

/// Refuses a joining server that does not support the cluster's format: its state would diverge.
///
/// # Errors
/// Names the required release.
pub(crate) fn check_newcomer(replica: &Replica, request: &EnterRequest) -> Result<(), Failure> {
    incompatibility(replica.view().format(), request).map_or(Ok(()), |why| Err(Failure::BadRequest(why)))
}

/// Why a joining server does not support this format; `None` if it does.
fn incompatibility(format: u32, request: &EnterRequest) -> Option<String> {
    let version = match request.version.as_str() {
        "" => "of an older release",
        version => version,
    };
    let SupportedFormats {
        program,
        oldest,
        newest,
    } = SupportedFormats::new(version.to_owned(), request.oldest_format, request.newest_format);
    let remedy = if newest < format {
        "install the release there that the other servers run"
    } else if oldest > format {
        "upgrade the other servers first"
    } else {
        return None;
    };
    let formats = if oldest == newest {
        format!("format {newest} alone")
    } else {
        format!("formats {oldest} to {newest}")
    };
    Some(format!(
        "the cluster is at format {format}, and server {} (skep {program}) knows {formats}: {remedy}",
        request.name
    ))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn servers_that_are_too_old_are_named() {
        let server = |name: &str, newest| {
            let known = SupportedFormats::new("0.1.0".to_owned(), 1, newest);
            (Member::new(1, name, ""), (newest > 0).then_some(known))
        };
        let servers = [server("a", 3), server("b", 2), server("c", 0)];
        expect!["server b is at 2, upgrade it; server c does not answer"].assert_eq(&too_old(&servers, 3));
        expect!["they are about to agree on it, try again"].assert_eq(&too_old(&servers[..1], 3));
    }

    #[test]
    fn a_server_learns_which_release_it_needs() {
        let server = |version: &str, oldest_format, newest_format| EnterRequest {
            name: "d".to_owned(),
            version: version.to_owned(),
            oldest_format,
            newest_format,
            ..EnterRequest::default()
        };
        expect!["the cluster is at format 2, and server d (skep of an older release) knows format 1 alone: install the release there that the other servers run"]
            .assert_eq(&incompatibility(2, &server("", 0, 0)).unwrap());
        expect!["the cluster is at format 2, and server d (skep 0.9.0) knows formats 3 to 5: upgrade the other servers first"]
            .assert_eq(&incompatibility(2, &server("0.9.0", 3, 5)).unwrap());
        assert_eq!(incompatibility(2, &server("0.2.0", 1, 3)), None);
        assert_eq!(incompatibility(1, &server("", 0, 0)), None);
    }
}
