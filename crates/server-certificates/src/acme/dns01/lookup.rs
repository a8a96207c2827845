//! [`Lookup`]: finds the target of CNAMEs, the zone of a name, and the zone's name servers.

use std::{iter::successors, net::IpAddr};

use skep_net_dns::client::{Data, Message, NameServer, RecordType, Response};

use super::{DnsError, rfc2136::Primary};

const CNAMES_MAX: usize = 10;

/// The most name servers of a zone, and the most addresses of each family for one of them.
const SERVERS_MAX: usize = 13;
const ADDRESSES_MAX: usize = 2;

/// Asks the solver's own name server for the zones that it has, which resolvers may not know, and the resolvers for all others.
#[derive(Debug)]
pub(super) struct Lookup<'a> {
    pub(super) primary: Option<&'a Primary>,
    pub(super) resolvers: &'a [NameServer],
}

impl Lookup<'_> {
    /// The end of the chain of CNAMEs that begins at `name`; the name itself if it is no alias.
    pub(super) async fn canonical(&self, name: &str) -> Result<String, DnsError> {
        let mut current = name.to_owned();
        for _ in 0..=CNAMES_MAX {
            let response = self.send_query(&current, RecordType::Cname).await?;
            match alias_of(&response, &current) {
                Some(target) => current = plain(target)?.to_owned(),
                None => return Ok(current),
            }
        }
        Err(DnsError::AliasLoop(name.to_owned()))
    }

    /// The closest name at or above `name` that has a SOA record.
    pub(super) async fn zone(&self, name: &str) -> Result<String, DnsError> {
        for candidate in ancestors(name) {
            let response = self.send_query(candidate, RecordType::Soa).await?;
            // After a CNAME comes the SOA record of the target's zone.
            if alias_of(&response, candidate).is_some() {
                continue;
            }
            let records = response.answers.into_iter().chain(response.authority);
            let mut zones = records.filter(|record| record.data == Data::Soa);
            if let Some(zone) = zones.find(|zone| ancestors(candidate).any(|one| one == zone.name)) {
                return Ok(zone.name);
            }
        }
        Err(DnsError::NoZone(name.to_owned()))
    }

    /// The names in the zone's NS records, each with the addresses that can be found for it.
    pub(super) async fn name_servers(&self, zone: &str) -> Result<Vec<(String, Vec<IpAddr>)>, DnsError> {
        let mut servers = Vec::new();
        let response = self.send_query(zone, RecordType::Ns).await?;
        for record in response.answers.into_iter().take(SERVERS_MAX) {
            if let Data::Ns(host) = record.data {
                let mut addresses = self.addresses(&host, RecordType::A).await;
                addresses.extend(self.addresses(&host, RecordType::Aaaa).await);
                servers.push((host, addresses));
            }
        }
        Ok(servers)
    }

    async fn addresses(&self, host: &str, family: RecordType) -> Vec<IpAddr> {
        let records = self
            .send_query(host, family)
            .await
            .into_iter()
            .flat_map(|response| response.answers);
        let addresses = records.filter_map(|record| match record.data {
            Data::Address(address) => Some(address),
            _ => None,
        });
        addresses.take(ADDRESSES_MAX).collect()
    }

    async fn send_query(&self, name: &str, record_type: RecordType) -> Result<Response, DnsError> {
        let query = query(name, record_type)?;
        if let Some(primary) = self.primary {
            let response = primary.exchange(query.clone()).await?;
            if response.is_authoritative && response.is_conclusive() {
                return Ok(response);
            }
        }
        let mut why = "the machine has no resolver".to_owned();
        for resolver in self.resolvers {
            why = match resolver.exchange(&query).await {
                Ok(response) if response.is_conclusive() => return Ok(response),
                Ok(response) => format!("{} answers {}", resolver.address, response.code_name()),
                Err(error) => format!("{}: {error}", resolver.address),
            };
        }
        let name = name.to_owned();
        Err(DnsError::Lookup { name, why })
    }
}

pub(super) fn query(name: &str, record_type: RecordType) -> Result<Message, DnsError> {
    Message::query(name, record_type).ok_or_else(|| DnsError::Name(name.to_owned()))
}

/// Whoever has a domain chooses the targets of its CNAMEs, and hooks put them into command lines and URLs.
fn plain(name: &str) -> Result<&str, DnsError> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    if name.is_empty() || name.starts_with('-') || !name.chars().all(is_plain) {
        return Err(DnsError::Name(name.to_owned()));
    }
    Ok(name)
}

fn alias_of<'a>(response: &'a Response, name: &str) -> Option<&'a str> {
    response.answers.iter().find_map(|record| match &record.data {
        Data::Cname(target) if record.name == name => Some(target.as_str()),
        _ => None,
    })
}

/// The name and those above it, without the root.
fn ancestors(name: &str) -> impl Iterator<Item = &str> {
    successors(Some(name), |name| Some(name.split_once('.')?.1))
}
