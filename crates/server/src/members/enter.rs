//! Adds a new server: first as a learner, then as a voter once it has caught up.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_grpc::peer_client::PeerClient;
use skep_proto::EnterRequest;
use skep_store::{Member, MemberStatus, MembershipError, Role};
use skep_sys::Backoff;
use tokio::time::Instant;

use crate::{
    failure::Failure,
    format::{self, SupportedFormats},
    members::failure,
    peers::Channels,
    replica::Replica,
};

/// More voters slow every write down and hardly increase the availability.
pub(crate) const VOTERS_MAX: usize = 5;

/// How long a new server may take to catch up before it has to retry.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The longest delay between two join attempts.
const ADMISSION_RETRY_MAX: Duration = Duration::from_secs(5);

/// How long a server may still count as reachable after it stopped; longer than the leader's timeout.
const SILENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Adds a server to the cluster; true if it became a voter.
///
/// # Errors
/// If a running server has its name or address, there is no leader, or it does not catch up.
pub(crate) async fn enter(replica: &Arc<Replica>, request: EnterRequest) -> Result<bool, Failure> {
    format::check_newcomer(replica, &request)?;
    let member = Member::new(request.id, request.name, request.address);
    let replaced = inactive_conflicts(replica, &member).await?;
    let known = replica.store.roll_call().await.map_err(failure)?;
    let before = known.iter().find(|status| status.member.id == member.id);
    match before {
        None => {
            tracing::info!(
                id = member.id,
                name = member.name,
                address = member.address,
                "a server enters"
            );
            replica.store.add_learner(member.clone()).await.map_err(failure)?;
        }
        // The address was changed in the meantime, and the server was never reached at the first one.
        Some(status) if status.member != member => {
            replica.store.relocate(member.clone()).await.map_err(failure)?;
        }
        Some(_) => {}
    }
    let stays = |status: &&MemberStatus| is_voter(status) && !replaced.contains(&status.member.id);
    let voter = if before.is_some_and(is_voter) {
        true
    } else if request.learner || known.iter().filter(stays).count() >= VOTERS_MAX {
        false
    } else {
        promote(replica, member.id).await?;
        true
    };
    if !replaced.is_empty() {
        replace(replica, &member).await?;
    }
    Ok(voter)
}

/// Removes the servers that the new one replaces, now that it follows the log.
async fn replace(replica: &Replica, member: &Member) -> Result<(), Failure> {
    let deadline = Instant::now() + CATCH_UP_WITHIN;
    loop {
        let known = replica.store.roll_call().await.map_err(failure)?;
        let new = known.iter().find(|status| status.member.id == member.id);
        if new.is_some_and(|new| new.reached.is_some() || new.leads) {
            break;
        }
        if Instant::now() > deadline {
            let message = format!("the others do not reach this server at {}", member.address);
            return Err(Failure::Unavailable(message));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    // A server that has returned meanwhile stays.
    for old in inactive_conflicts(replica, member).await.unwrap_or_default() {
        tracing::info!(id = old, by = member.id, "a server is replaced");
        replica.store.remove(old).await.map_err(failure)?;
    }
    Ok(())
}

fn is_voter(status: &MemberStatus) -> bool {
    status.role == Role::Voter
}

/// Promotes a learner to voter once it has caught up.
async fn promote(replica: &Replica, id: u64) -> Result<(), Failure> {
    let deadline = Instant::now() + CATCH_UP_WITHIN;
    loop {
        match replica.store.promote(id).await {
            Ok(()) => return Ok(()),
            Err(MembershipError::Behind { .. } | MembershipError::InProgress)
                if Instant::now() < deadline =>
            {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            Err(error) => return Err(failure(error)),
        }
    }
}

/// The servers that a new one replaces: those with its name or address that are unreachable.
///
/// # Errors
/// If one of them is running, or there is no leader to decide that.
pub(crate) async fn inactive_conflicts(replica: &Replica, member: &Member) -> Result<Vec<u64>, Failure> {
    let deadline = Instant::now() + SILENT_TIMEOUT;
    loop {
        let known = replica.store.roll_call().await.map_err(failure)?;
        let conflicts: Vec<&MemberStatus> = conflicts(member, &known).collect();
        for conflict in &conflicts {
            if replica.store.answers(&conflict.member).await {
                return Err(taken(member, &conflict.member));
            }
        }
        // The leader may reach a server that this one does not, or the server has stopped just now.
        match conflicts
            .iter()
            .find(|conflict| conflict.leads || conflict.reached.is_some())
        {
            None => return Ok(conflicts.iter().map(|conflict| conflict.member.id).collect()),
            Some(active) if Instant::now() > deadline => return Err(taken(member, &active.member)),
            Some(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}

/// Other servers with the same name or address.
fn conflicts<'a>(member: &'a Member, known: &'a [MemberStatus]) -> impl Iterator<Item = &'a MemberStatus> {
    known.iter().filter(|status| {
        let Member { id, name, address } = &status.member;
        *id != member.id && (*name == member.name || *address == member.address)
    })
}

/// The error for a server whose name or address is taken.
fn taken(member: &Member, running: &Member) -> Failure {
    Failure::BadRequest(if running.name == member.name {
        format!(
            "a server called {} is in the cluster already, at {}: choose another name with --name",
            running.name, running.address
        )
    } else {
        format!(
            "server {} answers at {}: say with --advertise under which address this server is reached",
            running.name, running.address
        )
    })
}

/// Asks the cluster's servers in turn to add this one, until it succeeds.
///
/// # Errors
/// If the cluster refuses; the reason, for people.
pub(crate) async fn request_admission(
    channels: &Channels,
    servers: &[String],
    member: &Member,
    learner: bool,
) -> Result<bool, String> {
    let here = SupportedFormats::here();
    let request = EnterRequest {
        id: member.id,
        name: member.name.clone(),
        address: member.address.clone(),
        learner,
        version: here.program,
        oldest_format: here.oldest,
        newest_format: here.newest,
    };
    let mut backoff = Backoff::new(POLL_INTERVAL, ADMISSION_RETRY_MAX);
    let mut reported: BTreeMap<&str, String> = BTreeMap::new();
    loop {
        for server in servers {
            let mut peer = PeerClient::new(channels.calls(server)?);
            match peer.enter(request.clone()).await {
                Ok(answer) => return Ok(answer.into_inner().voter),
                Err(status) => match status.code() {
                    // The server may have been added and removed before it knew. The other servers are asked.
                    _ if channels.removal_hints.note(&status) => {}
                    tonic::Code::InvalidArgument | tonic::Code::PermissionDenied => {
                        return Err(status.message().to_owned());
                    }
                    _ if reported
                        .get(server.as_str())
                        .is_some_and(|why| why == status.message()) => {}
                    _ => {
                        tracing::info!(server, why = status.message(), "not admitted yet: retrying");
                        reported.insert(server, status.message().to_owned());
                    }
                },
            }
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(id: u64, name: &str, address: &str) -> MemberStatus {
        MemberStatus {
            member: Member::new(id, name, address),
            role: Role::Voter,
            leads: false,
            stalled: None,
            reached: None,
        }
    }

    #[test]
    fn a_server_conflicts_with_those_with_its_name_or_address() {
        let known = [status(1, "a", "a:7443"), status(2, "b", "b:7443")];
        let conflicts = |id, name: &str, address: &str| -> Vec<u64> {
            let member = Member::new(id, name, address);
            conflicts(&member, &known)
                .map(|conflict| conflict.member.id)
                .collect()
        };
        assert_eq!(conflicts(4, "b", "b:7443"), [2]);
        assert_eq!(conflicts(4, "b", "new:7443"), [2]);
        assert_eq!(conflicts(4, "c", "a:7443"), [1]);
        assert_eq!(conflicts(4, "b", "a:7443"), [1, 2]);
        assert_eq!(conflicts(4, "c", "c:7443"), Vec::<u64>::new());
        assert_eq!(conflicts(2, "b", "b:7443"), Vec::<u64>::new(), "it asks again");
    }

    #[test]
    fn a_server_that_conflicts_gets_the_remedy() {
        let running = Member::new(2, "b", "b:7443");
        let reported = |name, address| tonic::Status::from(taken(&Member::new(4, name, address), &running));
        assert!(reported("b", "c:7443").message().contains("--name"));
        assert!(reported("c", "b:7443").message().contains("--advertise"));
    }
}
