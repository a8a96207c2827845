//! Lists and changes the servers of the cluster.

pub(crate) mod backup;
mod clock;
mod enter;
pub(crate) mod leave;
mod removed;
mod search;

use futures::future::join_all;
pub(crate) use removed::watch_removal;
use skep_proto::{ListMembersResponse, MemberInfo};
use skep_store::{MemberStatus, MembershipError, Role};

pub(crate) use self::{
    clock::follow_clocks,
    enter::{VOTERS_MAX, enter, inactive_conflicts, request_admission},
    search::discover_peers,
};
use crate::{failure::Failure, format, membership::Membership, replica::Replica};

pub(crate) async fn list(membership: &Membership) -> ListMembersResponse {
    let info = |status: MemberStatus| async move {
        let info = format::info_of(membership, &status).await;
        let newest_format = info.as_ref().map_or(0, |info| info.newest_format.max(1));
        let info = info.unwrap_or_default();
        MemberInfo {
            id: status.member.id,
            name: status.member.name,
            address: status.member.address,
            voter: status.role == Role::Voter,
            leads: status.leads,
            // Clients of all releases take a lag for "ready"; the version tells a stalled server from an unreachable one.
            lag: status.reached.filter(|_| status.stalled.is_none()),
            version: info.version,
            newest_format,
            witness: info.witness,
            settings: info.settings,
            certified_api_address: info.certified_api_address,
        }
    };
    let members = membership.replica.store.members().await;
    ListMembersResponse {
        members: join_all(members.into_iter().map(info)).await,
        format: membership.replica.view().format(),
        api_address: membership.api_address().unwrap_or_default(),
    }
}

/// The server with this name or number.
pub(crate) async fn named(replica: &Replica, name: &str) -> Result<MemberStatus, Failure> {
    let members = replica.store.members().await;
    let number = name.parse::<u64>().ok();
    let by_name = members.iter().find(|status| status.member.name == name);
    let by_number = || members.iter().find(|status| Some(status.member.id) == number);
    by_name.or_else(by_number).cloned().ok_or_else(|| {
        let known: Vec<_> = members.iter().map(|status| status.member.name.as_str()).collect();
        Failure::BadRequest(format!(
            "there is no server \"{name}\": the servers are {}",
            known.join(", ")
        ))
    })
}

/// The number of the server with this name or number, which is to lead.
pub(crate) async fn transfer_target(membership: &Membership, name: &str) -> Result<u64, Failure> {
    let status = named(&membership.replica, name).await?;
    if format::info_of(membership, &status)
        .await
        .is_some_and(|info| info.witness)
    {
        return Err(Failure::BadRequest(format!(
            "server {name} is a witness, and would hand the lead on: name another one"
        )));
    }
    Ok(status.member.id)
}

/// Refuses a voter beyond the useful number.
pub(crate) fn may_vote(member: &MemberStatus, members: &[MemberStatus]) -> Result<(), Failure> {
    let voters = members.iter().filter(|status| status.role == Role::Voter).count();
    // A server that replaces a voter of the same name does not increase the number.
    let replaces = members
        .iter()
        .any(|other| other.role == Role::Voter && other.member.name == member.member.name);
    if voters < VOTERS_MAX || replaces {
        return Ok(());
    }
    Err(Failure::BadRequest(format!(
        "{voters} servers vote already, and a further one makes every write slower and hardly anything safer: take one \
         out first (`skep member remove`)"
    )))
}

/// Converts the error of a membership change.
#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
pub(crate) fn failure(error: MembershipError) -> Failure {
    match error {
        MembershipError::NoLeader
        | MembershipError::Behind { .. }
        | MembershipError::InProgress
        | MembershipError::Transfer(_)
        | MembershipError::Stopped => Failure::Unavailable(error.to_string()),
        _ => Failure::BadRequest(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use skep_store::Member;

    use super::*;

    #[test]
    fn five_servers_vote_at_most_and_one_may_replace_another() {
        let status = |id: u64, name: &str, role| MemberStatus {
            member: Member::new(id, name, format!("{name}:7443")),
            role,
            leads: id == 1,
            stalled: None,
            reached: None,
        };
        let voters = |count: u64| -> Vec<MemberStatus> {
            (1..=count)
                .map(|id| status(id, &format!("s{id}"), Role::Voter))
                .collect()
        };
        let learner = |name| status(9, name, Role::Learner);
        assert!(may_vote(&learner("s9"), &voters(4)).is_ok());
        assert!(may_vote(&learner("s9"), &voters(5)).is_err());
        assert!(may_vote(&learner("s3"), &voters(5)).is_ok());
        assert!(may_vote(&voters(5)[2], &voters(5)).is_ok(), "it votes already");
    }
}
