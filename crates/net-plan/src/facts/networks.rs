//! An index of the stacks that have names on each network.

use std::collections::BTreeMap;

use skep_api::Service;

/// The number of Services, by network and namespace.
#[derive(Clone, Debug, Default)]
pub(super) struct Networks(BTreeMap<(String, String), usize>);

impl Networks {
    pub(super) fn set(&mut self, old: Option<&Service>, new: Option<&Service>) {
        for key in new.into_iter().flat_map(keys) {
            *self.0.entry(key).or_default() += 1;
        }
        for key in old.into_iter().flat_map(keys) {
            if let Some(count @ 2..) = self.0.remove(&key) {
                self.0.insert(key, count - 1);
            }
        }
    }

    pub(super) fn namespaces_on<'a>(&'a self, network: &'a str) -> impl Iterator<Item = &'a str> {
        let following = self.0.range((network.to_owned(), String::new())..);
        following.map_while(move |((other, namespace), _)| (other == network).then_some(namespace.as_str()))
    }
}

fn keys(service: &Service) -> impl Iterator<Item = (String, String)> {
    service
        .stack_networks()
        .map(|network| (network.to_owned(), service.metadata.namespace.clone()))
}
