//! Tracks which certificate each machine holds: servers report their own, a node's is recorded in an annotation.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::join_all;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
pub(crate) use skep_api::marks::CERTIFICATE as CERTIFICATE_ANNOTATION;
use skep_api::{Node, NodeCondition, NodeConditionType, ObjectKey, Time};
use skep_grpc::peer_client::PeerClient;
use skep_pki::{CaHash, Certificate, Credentials, Identity};
use skep_proto::{CertificateInfo, CertificateRequest, MachineCertificate, MachineKind};
use skep_state::{Change, Refusal, State};
use skep_store::Member;
use tonic::Status;

use super::{ATTEMPTS, authorities::Authorities, denied};
use crate::{failure::Failure, membership::Membership, replica::Replica};

/// The most lost answers in a row that a node can recover from.
const FORMER_KEYS_MAX: usize = 8;

/// Timeout for another server's report.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// A node's certificate, as stored in the annotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct CertificateRecord {
    /// Hash of the issuing CA.
    issuer: String,
    not_before: Time,
    not_after: Time,
    serial: String,
    /// Hash of the machine's key, which distinguishes it from others with the same name; empty if an older server wrote the
    /// annotation.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    key: String,
    /// Earlier keys, the latest first. They stay valid until the machine has presented the new one, as the answer with it
    /// may have been lost.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    former_keys: Vec<String>,
}

/// Hash of a public key, as an identifier.
fn name_of_key(key: &[u8]) -> String {
    STANDARD.encode(&Sha256::digest(key)[..16])
}

impl CertificateRecord {
    fn of(certificate: &Certificate, issuer: Option<CaHash>) -> Self {
        Self {
            key: name_of_key(&certificate.public_key()),
            former_keys: Vec::new(),
            issuer: issuer.map_or_else(String::new, |issuer| issuer.to_string()),
            not_before: certificate.validity.not_before,
            not_after: certificate.validity.not_after,
            serial: certificate.serial.clone(),
        }
    }

    /// True if this is the machine's key, as far as known.
    fn is_of(&self, key: &str) -> bool {
        self.key.is_empty() || self.key == key || self.former_keys.iter().any(|former| former == key)
    }

    /// The record for a newly issued certificate; the machine may not have received it.
    fn after(mut self, before: Self) -> Self {
        let before = [before.key].into_iter().chain(before.former_keys);
        let before = before.filter(|key| !key.is_empty() && *key != self.key);
        self.former_keys = before.take(FORMER_KEYS_MAX).collect();
        self
    }

    fn annotation(&self) -> String {
        serde_json::to_string(self).expect("plain JSON")
    }

    fn info(self, subject: String) -> CertificateInfo {
        CertificateInfo {
            subject,
            not_before_millis: self.not_before.as_millis(),
            not_after_millis: self.not_after.as_millis(),
            issuer_hash: self.issuer,
            serial: self.serial,
        }
    }
}

/// The record to write for a node that presents this certificate; `None` for a single server, and if the node was issued a
/// newer one since it connected.
pub(crate) fn shown_by_node(
    membership: &Membership,
    state: &State,
    node: &str,
    certificate: &Certificate,
) -> Option<String> {
    let home = membership.identity.as_ref()?;
    let noted = state.get::<Node>(&ObjectKey::cluster(node)).and_then(noted);
    let is_newer = |noted: &CertificateRecord| {
        noted.not_before >= certificate.validity.not_before && noted.serial != certificate.serial
    };
    if noted.as_ref().is_some_and(is_newer) {
        return None;
    }
    let held = home
        .tls
        .with_credentials(|own| CertificateRecord::of(certificate, issuer(own, certificate)));
    held.map(|held| held.annotation())
}

/// Refuses a certificate of another machine that has, or had, the same node name.
///
/// # Errors
/// The message names the remedy for that machine.
pub(crate) fn check_own(state: &State, node: &str, certificate: &Certificate) -> Result<(), Status> {
    let noted = state.get::<Node>(&ObjectKey::cluster(node)).and_then(noted);
    let key = name_of_key(&certificate.public_key());
    if noted.is_none_or(|noted| noted.is_of(&key)) {
        return Ok(());
    }
    Err(denied(format!(
        "node {node} is another machine by now, which has a certificate of its own: join under another --node-name; or, where \
         that machine is gone for good, `skep node remove {node}` and join again with a token"
    )))
}

/// Checks whether a joining machine with this key may use the node's name.
///
/// # Errors
/// If the name belongs to another machine.
pub(super) fn check_newcomer(state: &State, node: &str, key: &[u8], now: Time) -> Result<(), Failure> {
    let Some(stored) = state.get::<Node>(&ObjectKey::cluster(node)) else {
        return Ok(());
    };
    let noted = noted(stored);
    let key = name_of_key(key);
    if noted.as_ref().is_some_and(|noted| noted.key == key) {
        // A retry after a lost answer.
        return Ok(());
    }
    let pods = state.pods_on(node).filter(|pod| !pod.is_terminal()).count();
    let why = if NodeCondition::is_true(&stored.status.conditions, NodeConditionType::Ready) {
        "is ready".to_owned()
    } else if pods > 0 {
        format!("has {pods} pods")
    } else if let Some(noted) = noted.filter(|noted| noted.not_after > now) {
        format!("may come back until {}", noted.not_after)
    } else {
        return Ok(());
    };
    Err(Failure::BadRequest(format!(
        "name: there is a node \"{node}\" that {why}: choose another --node-name, or, where its machine is gone for good or was \
         set up anew, let an administrator call `skep node remove {node}` first"
    )))
}

/// True if a certificate is recorded for the node.
pub(super) fn is_recorded(state: &State, node: &str) -> bool {
    state
        .get::<Node>(&ObjectKey::cluster(node))
        .and_then(noted)
        .is_some()
}

/// Records on a node's object which certificate it was issued. If the node does not exist yet, it will report the
/// certificate itself.
///
/// # Errors
/// If the state cannot be read or written.
pub(super) async fn record_issued(
    replica: &Replica,
    node: &str,
    certificate_pem: &str,
    authorities: &Authorities,
) -> Result<(), Failure> {
    let Ok(certificate) = Certificate::from_pem(certificate_pem) else {
        return Ok(());
    };
    let given = CertificateRecord::of(&certificate, Some(authorities.active.hash()));
    for _ in 0..ATTEMPTS {
        let state = replica.read(false).await?;
        let Some(stored) = state.get::<Node>(&ObjectKey::cluster(node)) else {
            return Ok(());
        };
        let held = noted(stored).map_or_else(|| given.clone(), |before| given.clone().after(before));
        let mut changed = stored.clone();
        let annotations = &mut changed.metadata.annotations;
        annotations.insert(CERTIFICATE_ANNOTATION.to_owned(), held.annotation());
        let outcomes = replica.propose("", vec![Change::update(changed)]).await?;
        match outcomes.into_iter().find_map(Result::err) {
            None => return Ok(()),
            Some(Refusal::Conflict { .. } | Refusal::NotFound { .. }) => {}
            Some(refusal) => return Err(refusal.into()),
        }
    }
    let message = "the node keeps changing: its new certificate shows once it connects again";
    Err(Failure::Unavailable(message.to_owned()))
}

/// This server's certificate; `None` for a single server.
pub(crate) fn own(membership: &Membership) -> Option<CertificateInfo> {
    let home = membership.identity.as_ref()?;
    home.tls.with_credentials(|own| {
        let certificate = own.certificate();
        CertificateRecord::of(certificate, issuer(own, certificate)).info(own.identity().to_string())
    })
}

/// When the certificates of this server and of all nodes expire, by subject.
pub(crate) fn expiries(membership: &Membership, state: &State) -> impl Iterator<Item = (String, Time)> {
    let nodes = state
        .list::<Node>(None)
        .filter_map(|node| of_node(node).certificate);
    let all = own(membership).into_iter().chain(nodes);
    all.map(|info| (info.subject, Time::from_millis(info.not_after_millis)))
}

fn issuer(own: &Credentials, certificate: &Certificate) -> Option<CaHash> {
    let cas = own.bundle().certificates();
    let issuer = cas.iter().find(|ca| certificate.is_signed_by(ca));
    issuer.map(CaHash::of)
}

/// The certificates of all servers and nodes.
///
/// # Errors
/// If the nodes cannot be read.
pub(crate) async fn all(membership: &Arc<Membership>) -> Result<Vec<MachineCertificate>, Failure> {
    let state = membership.replica.read(false).await?;
    let members = membership.replica.store.peers().borrow().clone();
    let mut all = join_all(members.iter().map(|member| of_server(membership, member))).await;
    all.extend(state.list::<Node>(None).map(of_node));
    Ok(all)
}

async fn of_server(membership: &Membership, member: &Member) -> MachineCertificate {
    let certificate = if member.id == membership.replica.store.server_id() {
        own(membership).ok_or_else(|| "this server has no certificate".to_owned())
    } else {
        query_certificate(membership, member).await
    };
    machine(MachineKind::Server, member.name.clone(), certificate)
}

async fn query_certificate(membership: &Membership, member: &Member) -> Result<CertificateInfo, String> {
    let peers = membership.peers.as_ref().ok_or("this server is alone")?;
    let mut peer = PeerClient::new(peers.calls(&member.address)?);
    let pending = peer.certificate(CertificateRequest { id: member.id });
    match tokio::time::timeout(ANSWER_TIMEOUT, pending).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        Ok(Err(status)) => Err(status.message().to_owned()),
        Err(_) => Err("it does not answer".to_owned()),
    }
}

fn of_node(node: &Node) -> MachineCertificate {
    let name = &node.metadata.name;
    let subject = Identity::Node { name: name.clone() }.to_string();
    let unknown = || "it has not shown one yet".to_owned();
    let certificate = noted(node).map(|held| held.info(subject)).ok_or_else(unknown);
    machine(MachineKind::Node, name.clone(), certificate)
}

fn noted(node: &Node) -> Option<CertificateRecord> {
    let noted = node.metadata.annotations.get(CERTIFICATE_ANNOTATION)?;
    serde_json::from_str(noted).ok()
}

fn machine(
    kind: MachineKind,
    name: String,
    certificate: Result<CertificateInfo, String>,
) -> MachineCertificate {
    let (certificate, unknown) = match certificate {
        Ok(certificate) => (Some(certificate), String::new()),
        Err(why) => (None, why),
    };
    MachineCertificate {
        kind: kind.into(),
        name,
        certificate,
        unknown,
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::node;

    use super::*;

    #[test]
    fn what_stands_on_a_node_is_read_again_and_what_makes_no_sense_is_unknown() {
        let held = CertificateRecord {
            issuer: "ab".to_owned(),
            not_before: Time::from_secs(1),
            not_after: Time::from_secs(2),
            serial: "4a".to_owned(),
            key: "k".to_owned(),
            former_keys: Vec::new(),
        };
        let noted = node("a").annotation(CERTIFICATE_ANNOTATION, &held.annotation());
        let reported = of_node(&noted.build()).certificate.unwrap();
        assert_eq!(
            (reported.issuer_hash.as_str(), reported.not_after_millis),
            ("ab", 2000)
        );
        for odd in [node("a"), node("a").annotation(CERTIFICATE_ANNOTATION, "soon")] {
            let reported = of_node(&odd.build());
            assert_eq!((reported.certificate, reported.unknown.is_empty()), (None, false));
        }
    }
}
