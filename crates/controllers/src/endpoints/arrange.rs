//! How endpoints are spread over EndpointSlices so that few slices are written when some of them change.

use std::{cmp::Reverse, collections::BTreeMap};

use skep_api::{
    AddressType, Endpoint, EndpointPort, EndpointSlice, Kind, Object, ObjectMeta, OwnerReference, Resource,
    StringMap, merge::LAST_APPLIED, rollout::TrafficShare,
};
use skep_state::{Change, DeleteOptions, State};

use crate::names::fresh_names;

/// Endpoints in a slice, as in Kubernetes: one of them that changes has as many written.
const ENDPOINTS_MAX: usize = 100;

/// Endpoints that have the same ports.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Group {
    pub address_type: AddressType,
    pub ports: Vec<EndpointPort>,
    pub endpoints: Vec<Endpoint>,
}

/// Puts an endpoint into the group of its kind.
pub(super) fn add(
    groups: &mut Vec<Group>,
    address_type: AddressType,
    ports: Vec<EndpointPort>,
    endpoint: Endpoint,
) {
    let group = groups
        .iter_mut()
        .find(|group| group.address_type == address_type && group.ports == ports);
    match group {
        Some(group) => group.endpoints.push(endpoint),
        None => groups.push(Group {
            address_type,
            ports,
            endpoints: vec![endpoint],
        }),
    }
}

/// The slices of one owner.
pub(crate) struct Slices<'a> {
    pub state: &'a State,
    pub owner: OwnerReference,
    /// Of the owner.
    pub meta: &'a ObjectMeta,
    /// Names the controller that manages the slices.
    pub manager: &'static str,
    /// Further labels of each slice.
    pub labels: StringMap,
    /// Each of these has one empty slice while it has no endpoints, by which readers tell "none" from "not known yet".
    pub placeholders: Vec<AddressType>,
    /// The canary among the endpoints.
    pub share: Option<TrafficShare>,
}

impl Slices<'_> {
    /// The changes after which the owner's slices hold these endpoints.
    pub(crate) fn changes(&self, groups: Vec<Group>) -> Vec<Change> {
        let mut labels = self.labels.clone();
        for (label, value) in [
            (EndpointSlice::SERVICE_NAME, self.meta.name.as_str()),
            (EndpointSlice::MANAGED_BY, self.manager),
        ] {
            labels.insert(label.to_owned(), value.to_owned());
        }
        let mut present = self.present();
        let mut fresh = Vec::new();
        let mut changes = Vec::new();
        for &address_type in &self.placeholders {
            if groups.iter().all(|group| group.address_type != address_type) {
                fresh.push(Group {
                    address_type,
                    ports: Vec::new(),
                    endpoints: Vec::new(),
                });
            }
        }
        for group in groups {
            let is_same = |slice: &&EndpointSlice| {
                slice.address_type == group.address_type && slice.ports == group.ports
            };
            let (same, others): (Vec<_>, Vec<_>) = present.into_iter().partition(is_same);
            present = others;
            let (kept, new) = arranged(&same, group.endpoints);
            for (slice, endpoints) in same.into_iter().zip(kept) {
                if endpoints.is_empty() {
                    present.push(slice);
                } else {
                    let ports = group.ports.clone();
                    changes.extend(self.update(slice, ports, endpoints, &labels));
                }
            }
            fresh.extend(new.into_iter().map(|endpoints| Group {
                endpoints,
                ports: group.ports.clone(),
                address_type: group.address_type,
            }));
        }
        fresh.retain(|group| !self.reuse(group, &mut present, &labels, &mut changes));
        let names = fresh_names(self.state, Kind::EndpointSlice, self.meta, fresh.len());
        let fresh = fresh.into_iter().zip(names);
        changes.extend(fresh.map(|(group, name)| Change::create(self.slice(group, name, &labels))));
        // Those that nothing is left in.
        let empty = present.into_iter().map(|slice| Object::from(slice.clone()));
        changes.extend(empty.map(|slice| Change::delete(&slice, DeleteOptions::default())));
        changes
    }

    /// Puts the group into one of the `unused` slices, which saves a write; false if none has its address type.
    fn reuse(
        &self,
        group: &Group,
        unused: &mut Vec<&EndpointSlice>,
        labels: &StringMap,
        changes: &mut Vec<Change>,
    ) -> bool {
        let Some(index) = unused
            .iter()
            .position(|slice| slice.address_type == group.address_type)
        else {
            return false;
        };
        let ports = group.ports.clone();
        let endpoints = group.endpoints.clone();
        changes.extend(self.update(unused.remove(index), ports, endpoints, labels));
        true
    }

    /// `None` if the slice is like that already.
    fn update(
        &self,
        before: &EndpointSlice,
        ports: Vec<EndpointPort>,
        endpoints: Vec<Endpoint>,
        labels: &StringMap,
    ) -> Option<Change> {
        let mut slice = EndpointSlice {
            metadata: before.metadata.clone(),
            address_type: before.address_type,
            endpoints,
            ports,
        };
        slice.metadata.labels.clone_from(labels);
        self.annotate(&mut slice);
        (slice != *before).then(|| Change::update(slice))
    }

    /// A mirror has the annotations of its Endpoints.
    fn annotate(&self, slice: &mut EndpointSlice) {
        if self.owner.kind == Kind::Endpoints.as_str() {
            slice.metadata.annotations.clone_from(&self.meta.annotations);
            slice.metadata.annotations.remove(LAST_APPLIED);
        }
        TrafficShare::annotate(self.share.as_ref(), slice);
    }

    fn present(&self) -> Vec<&EndpointSlice> {
        let owned = self.state.owned_by(&self.meta.uid);
        let slices = owned.filter_map(|object| EndpointSlice::from_object(object));
        let manager = |slice: &EndpointSlice| {
            slice
                .metadata
                .labels
                .get(EndpointSlice::MANAGED_BY)
                .map(String::as_str)
                == Some(self.manager)
        };
        slices
            .filter(|slice| manager(slice) && !slice.metadata.is_deleting())
            .collect()
    }

    fn slice(&self, group: Group, name: String, labels: &StringMap) -> EndpointSlice {
        let metadata = ObjectMeta {
            name,
            generate_name: format!("{}-", self.meta.name),
            namespace: self.meta.namespace.clone(),
            labels: labels.clone(),
            owner_references: vec![self.owner.clone()],
            ..ObjectMeta::default()
        };
        let mut slice = EndpointSlice {
            metadata,
            address_type: group.address_type,
            endpoints: group.endpoints,
            ports: group.ports,
        };
        self.annotate(&mut slice);
        slice
    }
}

/// The desired endpoints of each existing and each new slice. Endpoints stay where they are; new ones go to slices that are written
/// anyway, then to the fullest with room.
fn arranged(slices: &[&EndpointSlice], endpoints: Vec<Endpoint>) -> (Vec<Vec<Endpoint>>, Vec<Vec<Endpoint>>) {
    let endpoints = endpoints.into_iter();
    let mut left: BTreeMap<_, _> = endpoints
        .map(|endpoint| (identity(&endpoint), endpoint))
        .collect();
    let needed = left.len().div_ceil(ENDPOINTS_MAX);
    let stay = |slice: &&EndpointSlice| -> Vec<Endpoint> {
        let known = slice.endpoints.iter();
        known.filter_map(|known| left.remove(&identity(known))).collect()
    };
    let mut kept: Vec<Vec<Endpoint>> = slices.iter().map(stay).collect();
    let used = kept.iter().filter(|endpoints| !endpoints.is_empty()).count();
    let is_sparse = used > 2 * needed;
    let mut order: Vec<usize> = (0..slices.len()).collect();
    order.sort_by_key(|index| {
        let is_unchanged = kept[*index] == slices[*index].endpoints;
        (!is_sparse && is_unchanged, Reverse(kept[*index].len()))
    });
    if is_sparse {
        for index in order.drain(needed..) {
            let moved = std::mem::take(&mut kept[index]).into_iter();
            left.extend(moved.map(|endpoint| (identity(&endpoint), endpoint)));
        }
    }
    let mut left = left.into_values();
    for index in order {
        let free_slots = ENDPOINTS_MAX.saturating_sub(kept[index].len());
        kept[index].extend(left.by_ref().take(free_slots));
    }
    let left: Vec<Endpoint> = left.collect();
    (kept, left.chunks(ENDPOINTS_MAX).map(<[_]>::to_vec).collect())
}

/// By what an endpoint is known again: pods on the network of their node share its address.
fn identity(endpoint: &Endpoint) -> (String, String) {
    let uid = endpoint.target_ref.as_ref().map(|target| target.uid.clone());
    (
        endpoint.addresses.first().cloned().unwrap_or_default(),
        uid.unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn endpoints(numbers: impl IntoIterator<Item = u32>) -> Vec<Endpoint> {
        let endpoint = |number: u32| Endpoint {
            addresses: vec![std::net::Ipv4Addr::from_bits(number).to_string()],
            ..Endpoint::default()
        };
        numbers.into_iter().map(endpoint).collect()
    }

    /// The slices as they are then, and how many were written.
    fn written(before: &[EndpointSlice], wanted: Vec<Endpoint>) -> (Vec<EndpointSlice>, usize) {
        let (kept, new) = arranged(&before.iter().collect::<Vec<_>>(), wanted);
        let changed = before
            .iter()
            .zip(&kept)
            .filter(|(slice, kept)| slice.endpoints != **kept);
        let writes = changed.count() + new.len();
        let slice = |endpoints| EndpointSlice {
            endpoints,
            ..EndpointSlice::default()
        };
        let after = kept
            .into_iter()
            .chain(new)
            .filter(|endpoints| !endpoints.is_empty());
        (after.map(slice).collect(), writes)
    }

    #[test]
    fn a_change_of_a_few_endpoints_writes_a_few_slices() {
        let (slices, writes) = written(&[], endpoints(0..1000));
        assert_eq!((slices.len(), writes), (10, 10));
        let (slices, writes) = written(&slices, endpoints(1..1000));
        assert_eq!((slices.len(), writes), (10, 1), "one has gone");
        let (slices, writes) = written(&slices, endpoints(2..1001));
        assert_eq!((slices.len(), writes), (10, 1), "the new one takes its place");
        let (slices, writes) = written(&slices, endpoints((2..1001).step_by(20)));
        assert_eq!((slices.len(), writes), (1, 10), "what is left is moved together");
    }

    proptest! {
        #[test]
        fn every_endpoint_is_in_one_slice_and_nothing_is_left_to_do(
            steps in prop::collection::vec(prop::collection::btree_set(0..500_u32, 0..400), 1..6),
        ) {
            let mut slices = Vec::new();
            for wanted in steps {
                slices = written(&slices, endpoints(wanted.iter().copied())).0;
                let mut held: Vec<_> = slices.iter().flat_map(|slice| &slice.endpoints).map(identity).collect();
                held.sort();
                let mut all: Vec<_> = endpoints(wanted.iter().copied()).iter().map(identity).collect();
                all.sort();
                prop_assert_eq!(held, all);
                prop_assert!(slices.iter().all(|slice| slice.endpoints.len() <= ENDPOINTS_MAX));
                prop_assert!(slices.len() <= 2 * wanted.len().div_ceil(ENDPOINTS_MAX));
                prop_assert_eq!(written(&slices, endpoints(wanted)).1, 0);
            }
        }
    }
}
