//! [`Propagation`]: which name servers still lack a written record.
//!
//! An ACME server may ask any name server of the zone, and has one try. So every server that answers for the zone has to have the
//! record. One that never answers is passed over, as resolvers do; if none answers, the resolvers' view counts.

use futures::future::join_all;
use skep_net_dns::client::{Data, Message, NameServer, RecordType, Response};

use super::{DnsError, Solver, lookup::query, rfc2136::Primary};

/// The check of one record.
pub(super) struct Propagation<'a> {
    name: &'a str,
    text: &'a str,
    /// The servers that are not known to have the record.
    pending: Vec<Pending<'a>>,
    /// Queried if no other server responds; empty from then on.
    resolvers: &'a [NameServer],
}

struct Pending<'a> {
    /// For messages.
    label: String,
    source: Source<'a>,
    /// True once it has answered without the record: its silence no longer excuses it.
    is_behind: bool,
}

enum Source<'a> {
    Primary(&'a Primary),
    /// The addresses of one host.
    Authoritative(Vec<NameServer>),
    Resolvers(&'a [NameServer]),
}

impl<'a> Propagation<'a> {
    /// Finds the name servers for the record `name`, which is no alias.
    pub(super) async fn new(solver: &'a Solver, name: &'a str, text: &'a str) -> Result<Self, DnsError> {
        let lookup = solver.lookup();
        let settings = solver.settings();
        let mut pending = Vec::new();
        if !settings.resolvers_only {
            pending.extend(
                lookup
                    .primary
                    .map(|one| Pending::new(one.name.clone(), Source::Primary(one))),
            );
            for (host, addresses) in lookup.name_servers(&lookup.zone(name).await?).await? {
                let servers = addresses
                    .into_iter()
                    .map(|ip| NameServer::new(ip, settings.authoritative_port));
                pending.push(Pending::new(host, Source::Authoritative(servers.collect())));
            }
        }
        Ok(Self {
            name,
            text,
            pending,
            resolvers: lookup.resolvers,
        })
    }

    /// Asks the pending servers once; true if none is left.
    pub(super) async fn poll(&mut self) -> Result<bool, DnsError> {
        let query = query(self.name, RecordType::Txt)?;
        let responses = join_all(self.pending.iter().map(|one| one.source.send_query(&query))).await;
        let is_unanswered = responses.iter().all(Option::is_none);
        let mut responses = responses.into_iter();
        let record = Data::Txt(self.text.into());
        self.pending.retain_mut(|server| {
            if let Some(response) = responses.next().flatten() {
                server.is_behind = !response.answers.iter().any(|one| one.data == record);
            }
            server.is_behind
        });
        let resolvers = std::mem::take(&mut self.resolvers);
        if is_unanswered && !resolvers.is_empty() {
            self.pending.push(Pending {
                label: "the servers' resolvers".to_owned(),
                source: Source::Resolvers(resolvers),
                is_behind: true,
            });
        }
        Ok(self.pending.is_empty())
    }

    /// The servers that lack the record, for people.
    pub(super) fn pending(&self) -> String {
        let mut labels: Vec<&str> = self.pending.iter().map(|one| one.label.as_str()).collect();
        labels.sort_unstable();
        labels.join(", ")
    }
}

impl<'a> Pending<'a> {
    fn new(label: String, source: Source<'a>) -> Self {
        Self {
            label,
            source,
            is_behind: false,
        }
    }
}

impl Source<'_> {
    /// `None` if it does not answer for the zone.
    async fn send_query(&self, query: &Message) -> Option<Response> {
        let counts = |response: &Response| {
            response.is_conclusive() && (response.is_authoritative || matches!(self, Self::Resolvers(_)))
        };
        let servers = match self {
            Self::Primary(primary) => return primary.exchange(query.clone()).await.ok().filter(counts),
            Self::Authoritative(servers) => servers.as_slice(),
            Self::Resolvers(servers) => servers,
        };
        for server in servers {
            if let Some(response) = server.exchange(query).await.ok().filter(counts) {
                return Some(response);
            }
        }
        None
    }
}
