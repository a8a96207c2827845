//! Names of the cluster as destinations.

use super::{Destination, Reachability, Reason, Server};
use crate::names::{Data, Names, ResolvConf};

impl Destination {
    /// Resolves a host name for a client with this configuration: addresses of the cluster, or a host outside of it. Other
    /// destinations stay as they are.
    ///
    /// # Errors
    /// Where there is no such name.
    pub fn resolved(self, names: Names<'_>, conf: &ResolvConf) -> Result<Vec<Self>, Reachability> {
        let Server::Host(name) = &self.server else {
            return Ok(vec![self]);
        };
        let names = names.without_stable_addresses();
        let mut attempts = names.explain(conf, &format!("{name}."));
        if attempts.iter().any(|attempt| attempt.outside) {
            attempts = names.explain(conf, name);
        }
        let found = attempts.iter().find(|attempt| !attempt.records.is_empty());
        let Some(found) = found else {
            // Every name may be one of the node's network, but those without a dot hardly ever are.
            return match attempts.iter().find(|attempt| !attempt.outside) {
                Some(attempt) if !name.contains('.') || attempts.iter().all(|attempt| !attempt.outside) => {
                    Err(Reason::NoSuchName(name.clone(), attempt.reason.clone()).into())
                }
                _ => Ok(vec![self]),
            };
        };
        let addresses = found.records.iter().filter_map(|record| match record {
            Data::Address(address) => Some(Server::Address(*address)),
            _ => None,
        });
        let mut servers: Vec<Server> = addresses.collect();
        if servers.is_empty() {
            servers.extend(found.records.iter().find_map(|record| match record {
                Data::Alias(target) => Some(Server::Host(target.clone())),
                _ => None,
            }));
        }
        let to = servers.into_iter().map(|server| Self {
            server,
            ..self.clone()
        });
        Ok(to.collect())
    }
}
