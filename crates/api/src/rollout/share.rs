//! [`TrafficShare`]: how the controller of EndpointSlices passes a canary's weight to proxies.

use std::collections::BTreeSet;

use crate::EndpointSlice;
use crate::marks;

/// Some endpoints of a Service, and the part of its traffic that they get together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrafficShare {
    /// 0 to 100.
    pub percent: u8,
    /// The addresses of the canary's pods.
    pub addresses: BTreeSet<String>,
}

impl TrafficShare {
    /// The annotation of a slice with such endpoints: `10% 10.244.0.7 10.244.1.3`.
    pub const ANNOTATION: &'static str = marks::CANARY_TRAFFIC;

    /// The part that a slice states.
    pub fn of(slice: &EndpointSlice) -> Option<Self> {
        let mut words = slice.metadata.annotations.get(Self::ANNOTATION)?.split(' ');
        let percent = words.next()?.strip_suffix('%')?.parse().ok()?;
        let addresses = words.map(str::to_owned).collect();
        Some(Self { percent, addresses })
    }

    /// Sets the annotation for the slice's own endpoints, or removes it.
    pub fn annotate(share: Option<&Self>, slice: &mut EndpointSlice) {
        let addresses = slice
            .endpoints
            .iter()
            .filter_map(|endpoint| endpoint.addresses.first());
        let own = addresses.filter(|address| share.is_some_and(|share| share.addresses.contains(*address)));
        let own = Vec::from_iter(own.map(String::as_str));
        let annotations = &mut slice.metadata.annotations;
        match share.filter(|_| !own.is_empty()) {
            Some(share) => annotations.insert(
                Self::ANNOTATION.to_owned(),
                format!("{}% {}", share.percent, own.join(" ")),
            ),
            None => annotations.remove(Self::ANNOTATION),
        };
    }
}
