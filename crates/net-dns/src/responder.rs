//! Answers queries: for cluster names at once, for others after forwarding them.

use std::{net::IpAddr, sync::Arc, time::Duration};

use skep_net_plan::names::{Answer, Data, RecordType};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::{
    Client, Cluster,
    upstream::{Forwarder, Question},
    wire::{Code, Query, Unanswerable, reply},
};

/// Bytes of an answer over TCP.
const TCP_MAX: usize = u16::MAX as usize;

/// State shared by all clients.
pub(crate) struct SharedState {
    cluster: Arc<dyn Cluster>,
    pub(crate) forwarder: Forwarder,
}

/// Answers the queries of one client.
pub(crate) struct Responder {
    pub(crate) shared: Arc<SharedState>,
    pub(crate) client: Client,
    /// Limits concurrently forwarded queries.
    pub(crate) slots: Arc<Semaphore>,
}

/// The transport of a query.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transport {
    Udp,
    Tcp,
}

/// The next step for a message.
pub(crate) enum Step {
    /// The answer is complete.
    Answered,
    /// The message needs no answer.
    Ignored,
    /// The query has to be forwarded.
    Forward(Forward),
}

/// A query to forward.
pub(crate) struct Forward {
    message: Vec<u8>,
    transport: Transport,
    /// A CNAME of the cluster whose target is outside.
    begun: Option<Answer>,
    _slot: OwnedSemaphorePermit,
}

impl Transport {
    fn limit(self, query: &Query<'_>) -> usize {
        match self {
            Self::Udp => query.udp_limit(),
            Self::Tcp => TCP_MAX,
        }
    }
}

impl SharedState {
    pub(crate) fn new(cluster: Arc<dyn Cluster>, forwarder: Forwarder) -> Self {
        Self { cluster, forwarder }
    }
}

impl Responder {
    /// Answers a query if that needs no waiting; `out` is overwritten.
    pub(crate) fn answer(&self, message: &[u8], transport: Transport, out: &mut Vec<u8>) -> Step {
        let query = match Query::parse(message) {
            Ok(query) => query,
            Err(Unanswerable::Ignore) => return Step::Ignored,
            Err(Unanswerable::Refuse(code)) => {
                reply::refuse(message, code, out);
                return Step::Answered;
            }
        };
        if let Some(code) = query.unsupported() {
            reply::code(&query, code, out);
            return Step::Answered;
        }
        let name = query.name();
        let wanted = RecordType::from(query.record_type());
        if self.shared.forwarder.has_come_back(&name) {
            reply::code(&query, Code::Refused, out);
            return Step::Answered;
        }
        let cluster = &self.shared.cluster;
        let in_stack = || cluster.lookup_in_stack(&self.client, &name, wanted);
        let begun = match cluster
            .lookup(&self.client, &name, wanted)
            .map(|found| found.or_else(in_stack))
        {
            Err(_) => {
                reply::code(&query, Code::Failed, out);
                return Step::Answered;
            }
            Ok(Some(mut answer)) if answer.continues_at.is_none() => {
                rotate(&mut answer, query.id());
                reply::answer(&query, &name, &answer, transport.limit(&query), out);
                return Step::Answered;
            }
            Ok(None) if self.is_searched_cluster_name(&name) => {
                reply::answer(&query, &name, &Answer::default(), transport.limit(&query), out);
                return Step::Answered;
            }
            Ok(begun) => begun,
        };
        let Ok(slot) = self.slots.clone().try_acquire_owned() else {
            self.shared.forwarder.detect_loops();
            reply::code(&query, Code::Failed, out);
            return Step::Answered;
        };
        Step::Forward(Forward {
            message: message.to_vec(),
            transport,
            begun,
            _slot: slot,
        })
    }

    /// True for the full name of a Service or pod with a search domain appended. With `ndots:5`, clients try those first, and
    /// would wait for name servers outside the cluster.
    fn is_searched_cluster_name(&self, name: &str) -> bool {
        let name = name.to_ascii_lowercase();
        self.client.searches.iter().any(|domain| {
            let domain = domain.trim_matches('.').to_ascii_lowercase();
            let short_name = name.strip_suffix(&domain).and_then(|rest| rest.strip_suffix('.'));
            short_name.is_some_and(|short_name| {
                (short_name.contains(".svc.") || short_name.contains(".pod."))
                    && self
                        .shared
                        .cluster
                        .lookup(&self.client, short_name, RecordType::Any)
                        != Ok(None)
            })
        })
    }

    /// Answers a query from the cluster's hosts, or forwards it. Both wait until egress policies allow the addresses.
    pub(crate) async fn forward(&self, forward: Forward) -> Vec<u8> {
        let mut out = Vec::new();
        let Ok(query) = Query::parse(&forward.message) else {
            return out;
        };
        let limit = forward.transport.limit(&query);
        let alias = forward
            .begun
            .as_ref()
            .and_then(|begun| begun.continues_at.clone());
        let config = self.shared.cluster.config();
        let name = alias.clone().unwrap_or_else(|| query.name());
        if let Some(mut answer) = config
            .as_ref()
            .and_then(|config| config.lookup(&name, query.record_type().into()))
        {
            self.report_addresses(&name, &answer.records).await;
            answer
                .records
                .splice(..0, forward.begun.unwrap_or_default().records);
            rotate(&mut answer, query.id());
            reply::answer(&query, &query.name(), &answer, limit, &mut out);
            return out;
        }
        self.shared.forwarder.configure(config);
        let question = match &alias {
            Some(name) => Question::about(name, query.record_type()),
            None => Some(Question::of(&query)),
        };
        let found = match (question, &self.client.servers) {
            (Some(question), Some(own)) => own.query(&question).await,
            (Some(question), None) => self.shared.forwarder.query(question).await,
            (None, _) => None,
        };
        let Some(found) = found else {
            reply::code(&query, Code::Failed, &mut out);
            return out;
        };
        let records = found.answer.records(found.age);
        self.report_addresses(&name, &records).await;
        match forward.begun {
            None => found.answer.write(&query, found.age, limit, &mut out),
            Some(mut begun) => {
                begun.exists = found.answer.exists();
                begun.records.extend(records);
                reply::answer(&query, &query.name(), &begun, limit, &mut out);
            }
        }
        out
    }

    /// Reports resolved addresses to the cluster, for egress policies.
    async fn report_addresses(&self, name: &str, records: &[skep_net_plan::names::Record]) {
        let addresses: Vec<IpAddr> = records
            .iter()
            .filter_map(|record| match record.data {
                Data::Address(address) => Some(address),
                _ => None,
            })
            .collect();
        if !addresses.is_empty() {
            let keep = records.iter().map(|record| record.ttl).min().unwrap_or(0);
            let keep = Duration::from_secs(keep.into());
            self.shared
                .cluster
                .answered(&self.client, name, &addresses, keep)
                .await;
        }
    }
}

/// Rotates addresses (round robin), as many clients use only the first.
fn rotate(answer: &mut Answer, by: u16) {
    let is_address = |record: &skep_net_plan::names::Record| matches!(record.data, Data::Address(_));
    if let Some(first) = answer.records.iter().position(is_address) {
        let addresses = &mut answer.records[first..];
        let by = usize::from(by) % addresses.len();
        addresses.rotate_left(by);
    }
}
