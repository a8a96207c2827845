//! The records of the `hosts` in the cluster's DNS configuration.

use super::{
    Answer, Data, Record, RecordType,
    lookup::{TTL, normal},
    reverse,
};
use crate::dns_config::DnsConfig;

impl DnsConfig {
    /// `None` for a name that is not among the hosts. One that is has no other records.
    pub fn lookup(&self, name: &str, wanted: RecordType) -> Option<Answer> {
        let name = normal(name);
        let all = match reverse::address(&name) {
            Some(address) => vec![Data::Pointer(self.names.get(&address)?.clone())],
            None => self
                .hosts
                .get(&name)?
                .iter()
                .copied()
                .map(Data::Address)
                .collect(),
        };
        let records = all.into_iter().filter(|data| wanted.includes(data));
        Some(Answer {
            exists: true,
            records: records
                .map(|data| Record {
                    name: name.clone(),
                    ttl: TTL,
                    data,
                })
                .collect(),
            ..Answer::default()
        })
    }
}
