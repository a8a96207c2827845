//! The state formats that each server's program supports.

use std::time::Duration;

use futures::future::join_all;
use skep_api::format;
use skep_grpc::cluster_client::ClusterClient;
use skep_proto::{InfoRequest, InfoResponse};
use skep_store::{Member, MemberStatus};

use crate::membership::Membership;

/// Timeout for a server's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The version and formats of a server's program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SupportedFormats {
    /// The program's version.
    pub program: String,
    /// The oldest supported format.
    pub oldest: u32,
    /// The newest supported format.
    pub newest: u32,
}

impl SupportedFormats {
    /// For this program.
    pub(crate) fn here() -> Self {
        Self {
            program: env!("CARGO_PKG_VERSION").to_owned(),
            oldest: format::OLDEST,
            newest: format::NEWEST,
        }
    }

    /// As reported by a server; one that reports no formats supports only the first.
    pub(crate) fn new(program: String, oldest: u32, newest: u32) -> Self {
        Self {
            program,
            oldest: oldest.max(1),
            newest: newest.max(1),
        }
    }
}

impl From<InfoResponse> for SupportedFormats {
    fn from(info: InfoResponse) -> Self {
        Self::new(info.version, info.oldest_format, info.newest_format)
    }
}

/// Asks every server, learners included; `None` for those that do not answer.
pub(crate) async fn known_to_all(membership: &Membership) -> Vec<(Member, Option<SupportedFormats>)> {
    let members = membership.replica.store.members().await;
    let pending = members.into_iter().map(|status| async move {
        let known = info_of(membership, &status).await.map(SupportedFormats::from);
        (status.member, known)
    });
    join_all(pending).await
}

/// Queries a server; `None` if it does not respond, or has had no recent contact with the leader.
pub(crate) async fn info_of(membership: &Membership, status: &MemberStatus) -> Option<InfoResponse> {
    let member = &status.member;
    if member.id == membership.replica.store.server_id() {
        return Some(membership.info());
    }
    if status.reached.is_none() && !status.leads {
        return None;
    }
    let channel = membership.peers.as_ref()?.calls(&member.address).ok()?;
    let mut client = ClusterClient::new(channel);
    let pending = tokio::time::timeout(ANSWER_TIMEOUT, client.info(InfoRequest {}));
    let info = pending.await.ok()?.ok()?.into_inner();
    // Another server may have taken over its address.
    (info.server_id == member.id).then_some(info)
}
