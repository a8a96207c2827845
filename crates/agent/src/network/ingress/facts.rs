//! The updates to send to the proxy.

use std::collections::BTreeMap;

use skep_api::{ConfigMap, IngressClass, Kind, Object, ObjectKey, convert};
use skep_net_gateway::{GatewayKind, Name, Plan};
use skep_net_plan::facts::{ACME_CHALLENGE, Facts};
use skep_proto::{NetworkFacts, Removal};

use super::Ingress;

/// Objects in one message.
const OBJECTS_MAX: usize = 1000;

/// The changes since the last update of the proxy.
#[derive(Default)]
pub(super) struct Changes {
    /// The name of this node: its proxy listens for Gateways at its address in the pod network.
    node: String,
    /// Nothing is collected while there is no proxy.
    has_proxy: bool,
    objects: BTreeMap<(Kind, ObjectKey), Option<Object>>,
    /// The proxy needs a snapshot.
    pub(super) needs_resync: bool,
    /// There may be something to serve for the first time, or nothing any more.
    is_doubtful: bool,
    /// The revision of the facts.
    pub(super) revision: u64,
    /// The revision of the rules, until it is reported to a server.
    pub(super) unreported: Option<u64>,
}

/// The supervisor's next action.
#[derive(Debug, PartialEq)]
pub(super) enum Wanted {
    /// Nothing is new.
    Unchanged,
    /// There is nothing to serve.
    NoProxy,
    /// Send this update to the proxy.
    Update(ProxyUpdate),
}

/// The updates to send to the proxy.
#[derive(Debug, PartialEq)]
pub(super) struct ProxyUpdate {
    /// True where this is all there is.
    is_snapshot: bool,
    revision: u64,
    objects: Vec<(Kind, ObjectKey, Option<Object>)>,
}

impl Changes {
    pub(super) fn new(node: &str) -> Self {
        Self {
            node: node.to_owned(),
            ..Self::default()
        }
    }

    /// True while the proxy has a pending update.
    pub(super) fn has_update(&self) -> bool {
        self.needs_resync || !self.objects.is_empty()
    }

    pub(super) fn record(&mut self, kind: Kind, key: impl FnOnce() -> ObjectKey, object: Option<&Object>) {
        if !is_for_proxy(kind) {
            return;
        }
        let key = key();
        if self.is_other_node(kind, &key) {
            return;
        }
        self.is_doubtful |= decides(kind);
        if self.has_proxy && !self.needs_resync {
            self.objects.insert((kind, key), object.cloned());
        }
    }

    fn is_other_node(&self, kind: Kind, key: &ObjectKey) -> bool {
        kind == Kind::Node && key.name != self.node
    }
}

impl Ingress {
    /// The action that brings the proxy up to these facts, which must not change meanwhile. Clears the pending changes.
    pub(super) fn wanted(&self, facts: &Facts) -> Wanted {
        let mut changes = self.changes();
        if !facts.is_complete() {
            return Wanted::Unchanged;
        }
        let is_doubtful = std::mem::take(&mut changes.is_doubtful);
        let is_to_decide = changes.needs_resync || is_doubtful;
        if is_to_decide && !has_work(facts) {
            changes.needs_resync = false;
            changes.has_proxy = false;
            changes.objects.clear();
            return Wanted::NoProxy;
        }
        let needs_resync = std::mem::take(&mut changes.needs_resync) || is_to_decide && !changes.has_proxy;
        let objects = std::mem::take(&mut changes.objects);
        if needs_resync {
            changes.has_proxy = true;
            let all = facts.objects().filter(|object| {
                is_for_proxy(object.kind()) && !changes.is_other_node(object.kind(), &object.key())
            });
            return Wanted::Update(ProxyUpdate {
                is_snapshot: true,
                revision: changes.revision,
                objects: all
                    .map(|object| (object.kind(), object.key(), Some(object)))
                    .collect(),
            });
        }
        if objects.is_empty() {
            return Wanted::Unchanged;
        }
        let objects = objects
            .into_iter()
            .map(|((kind, key), object)| (kind, key, object));
        Wanted::Update(ProxyUpdate {
            is_snapshot: false,
            revision: changes.revision,
            objects: objects.collect(),
        })
    }

    /// The proxy has ended: the next one knows nothing.
    pub(super) fn resync(&self) {
        let mut changes = self.changes();
        changes.objects.clear();
        changes.needs_resync = true;
    }
}

fn is_for_proxy(kind: Kind) -> bool {
    matches!(
        kind,
        Kind::Service | Kind::EndpointSlice | Kind::Secret | Kind::Node
    ) || decides(kind)
}

/// True for kinds that decide whether there is something to serve.
fn decides(kind: Kind) -> bool {
    matches!(kind, Kind::Ingress | Kind::IngressClass | Kind::ConfigMap) || kind == Plan::kind()
}

/// True where skep serves an Ingress or a Gateway, or has to answer a certificate authority.
fn has_work(facts: &Facts) -> bool {
    let classes = || facts.list::<IngressClass>(None).map(|(_, class)| class);
    let mut ingresses = facts.list::<skep_api::Ingress>(None);
    ingresses.any(|(_, ingress)| IngressClass::serves(ingress.class(), classes()))
        || facts
            .list::<ConfigMap>(None)
            .any(|(_, map)| map.metadata.labels.contains_key(ACME_CHALLENGE))
        || facts
            .plan_keys()
            .filter_map(Name::from_key)
            .any(|name| name.kind == GatewayKind::Gateway)
}

impl ProxyUpdate {
    /// Large ones come in parts.
    pub(super) fn messages(self) -> impl Iterator<Item = NetworkFacts> {
        let parts = self.objects.len().div_ceil(OBJECTS_MAX).max(1);
        let mut objects = self.objects.into_iter();
        (1..=parts).map(move |part| {
            let mut facts = NetworkFacts {
                snapshot: self.is_snapshot && part == 1,
                more: part < parts,
                revision: self.revision,
                ..NetworkFacts::default()
            };
            for (kind, key, object) in objects.by_ref().take(OBJECTS_MAX) {
                match object {
                    Some(object) => facts.upserts.push(convert::to_struct(&object)),
                    None => facts.removals.push(Removal {
                        kind: kind.as_str().to_owned(),
                        namespace: key.namespace,
                        name: key.name,
                        uid: String::new(),
                    }),
                }
            }
            facts
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_agent_node::config::AgentConfig;

    use super::*;

    fn object(kind: &str, version: &str, name: &str) -> Object {
        let metadata = json!({ "name": name, "namespace": "shop" });
        serde_json::from_value(json!({ "apiVersion": version, "kind": kind, "metadata": metadata })).unwrap()
    }

    /// An agent's facts, and the pending updates of its proxy.
    struct Fixture {
        facts: Facts,
        ingress: Ingress,
    }

    impl Fixture {
        fn put(&mut self, object: &Object) {
            self.facts.set(object);
            self.ingress.put(object);
        }

        fn remove(&mut self, object: &Object) {
            self.facts.remove(object.kind(), &object.key());
            self.ingress.remove(object.kind(), &object.key());
        }

        /// Describes the next action in one line.
        fn wanted(&self) -> String {
            let update = match self.ingress.wanted(&self.facts) {
                Wanted::Update(update) => update,
                other => return format!("{other:?}"),
            };
            let first = if update.is_snapshot { "all" } else { "delta" };
            let names = update.objects.into_iter().map(|(_, key, object)| match object {
                Some(_) => key.name,
                None => format!("-{}", key.name),
            });
            let mut names: Vec<String> = names.collect();
            names.sort();
            format!("{first} {}", names.join(" "))
        }
    }

    #[test]
    fn a_proxy_is_wanted_and_updated_while_there_is_something_to_serve() {
        let service = object("Service", "v1", "web");
        let other = object("Service", "v1", "db");
        let ingress = object("Ingress", "networking.k8s.io/v1", "front");
        let mut fixture = Fixture {
            facts: Facts::default(),
            ingress: Ingress::new(&AgentConfig::default()),
        };
        fixture.put(&service);
        fixture.put(&ingress);
        assert_eq!(fixture.wanted(), "Unchanged", "the facts are not complete");
        fixture.facts.begin_snapshot();
        fixture.put(&service);
        fixture.facts.end_snapshot();
        fixture.ingress.know(3, true);
        assert_eq!(fixture.wanted(), "NoProxy");
        fixture.put(&other);
        assert_eq!(fixture.wanted(), "Unchanged");
        fixture.put(&ingress);
        assert_eq!(fixture.wanted(), "all db front web");
        fixture.put(&object("Namespace", "v1", "shop"));
        assert_eq!(fixture.wanted(), "Unchanged");
        fixture.remove(&other);
        fixture.put(&service);
        assert_eq!(fixture.wanted(), "delta -db web");
        fixture.ingress.resync();
        assert_eq!(fixture.wanted(), "all front web");
        fixture.remove(&ingress);
        assert_eq!(fixture.wanted(), "NoProxy");
        assert_eq!(fixture.wanted(), "Unchanged");
    }

    #[test]
    fn many_reports_are_sent_in_batches() {
        let update = |count| ProxyUpdate {
            is_snapshot: true,
            revision: 7,
            objects: vec![(Kind::Service, ObjectKey::default(), None); count],
        };
        let sent = |count| -> Vec<_> {
            let parts = update(count).messages();
            parts
                .map(|part| (part.snapshot, part.removals.len(), part.more))
                .collect()
        };
        assert_eq!(
            sent(2500),
            [(true, 1000, true), (false, 1000, true), (false, 500, false)]
        );
        assert_eq!(sent(0), [(true, 0, false)]);
    }
}
