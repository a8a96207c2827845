//! The network objects that agents need, encoded once for all of them.
//!
//! Each object is listed only at its last change: a slow agent receives the current version, not the intermediate ones.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use skep_api::{Kind, Object, ObjectKey, Struct, convert, custom::GATEWAYS_SINCE};
use skep_net_gateway::{Plan, mesh};
use skep_net_plan::{
    facts::{PROXY_NAME, reduced},
    policy::ClusterPolicy,
};
use skep_proto::Removal;
use skep_state::State;

use super::certificates::Certificates;
use crate::join;

/// The most tombstones that are kept. An agent that lags further behind receives a snapshot.
const REMOVALS_MAX: usize = 4096;

type Name = (Kind, ObjectKey);

/// The network objects, each with the number of its last change.
#[derive(Default)]
pub(super) struct Feed {
    /// The state up to this revision is in it.
    revision: u64,
    /// The revision of the last change that agents have to know of.
    changed_at: u64,
    /// Changes are counted from 1.
    last: u64,
    documents: BTreeMap<Name, Document>,
    /// Names by their last change.
    changes: BTreeMap<u64, Name>,
    /// Changes that removed something, oldest first.
    removals: VecDeque<u64>,
    /// Removals up to this change are forgotten.
    forgotten: u64,
    certificates: Certificates,
}

struct Document {
    change: u64,
    /// `None` where it was removed.
    content: Option<Struct>,
}

/// The changes, or the snapshot, to send to an agent.
#[derive(Default)]
pub(super) struct FeedUpdate {
    /// True where this is all there is.
    pub is_snapshot: bool,
    pub upserts: Vec<Struct>,
    pub removals: Vec<Removal>,
}

impl Feed {
    /// The number of the last change.
    pub(super) fn last(&self) -> u64 {
        self.last
    }

    /// The revision of the last change.
    pub(super) fn changed_at(&self) -> u64 {
        self.changed_at
    }

    /// Catches up with a state; true if agents need an update.
    pub(super) fn follow(&mut self, state: &State) -> bool {
        let before = self.last;
        let mut names = BTreeSet::new();
        let mut plans = BTreeSet::new();
        match state.changes_since(self.revision) {
            Ok(events) => {
                for event in events {
                    plans.extend(skep_net_gateway::affected(state, event));
                    // No object of the state may pass for a plan.
                    let is_fact = !event.kind.is_custom() || event.kind == ClusterPolicy::kind();
                    names.extend(is_fact.then(|| (event.kind, (*event.key).clone())));
                }
            }
            Err(_) => (names, plans) = (self.all(state), BTreeSet::from_iter(skep_net_gateway::all(state))),
        }
        names.extend(plans.iter().map(|plan| (Plan::kind(), plan.to_key())));
        let routes = plans.iter().filter(|plan| mesh::KINDS.contains(&plan.kind));
        names.extend(routes.map(|route| (Plan::kind(), mesh::plan_key(route))));
        for name in names {
            self.refresh(state, name);
        }
        self.revision = self.revision.max(state.revision());
        let has_changed = self.last != before;
        if has_changed {
            self.changed_at = self.revision;
        }
        has_changed
    }

    /// The update for an agent that has received everything up to a change; a snapshot if it has received nothing.
    pub(super) fn since(&self, cursor: Option<u64>, with_secrets: bool) -> FeedUpdate {
        let content = |name: &Name| {
            let document = self
                .documents
                .get(name)
                .filter(|_| with_secrets || !is_only_for_proxies(name))?;
            document.content.clone()
        };
        let Some(cursor) = cursor.filter(|cursor| *cursor >= self.forgotten) else {
            let contents = self.documents.keys().filter_map(content);
            return FeedUpdate {
                is_snapshot: true,
                upserts: contents.collect(),
                removals: Vec::new(),
            };
        };
        let mut update = FeedUpdate::default();
        for (_, name) in self.changes.range(cursor + 1..) {
            // A withheld secret goes as a removal: the agent still has to confirm the revision.
            match content(name) {
                Some(content) => update.upserts.push(content),
                None => update.removals.push(removal(name)),
            }
        }
        update
    }

    fn all(&self, state: &State) -> BTreeSet<Name> {
        let objects = Kind::ALL
            .into_iter()
            .chain([ClusterPolicy::kind()])
            .flat_map(|kind| state.objects(kind, None));
        let present = objects.map(|object| (object.kind(), object.key()));
        present.chain(self.documents.keys().cloned()).collect()
    }

    fn refresh(&mut self, state: &State, name: Name) {
        let secrets = match name.0 {
            Kind::Ingress => self.certificates.follow(state, &name.1),
            Kind::IngressClass => self.certificates.follow_all(state),
            _ => BTreeSet::new(),
        };
        self.put(state, name);
        for secret in secrets {
            self.put(state, (Kind::Secret, secret));
        }
    }

    fn put(&mut self, state: &State, name: Name) {
        let content = self
            .content(state, &name)
            .map(|object| convert::to_struct(&object));
        let known = self.documents.get(&name);
        let known_content = known.and_then(|known| known.content.as_ref());
        let is_same = match (known_content, &content) {
            (Some(known), Some(content)) => known.is_encoded_as(content),
            (None, None) => true,
            _ => false,
        };
        if is_same {
            return;
        }
        if let Some(known) = known {
            self.changes.remove(&known.change);
        }
        self.last += 1;
        let change = self.last;
        if content.is_none() {
            self.removals.push_back(change);
        }
        self.changes.insert(change, name.clone());
        self.documents.insert(name, Document { change, content });
        self.forget_removals();
    }

    fn content(&self, state: &State, (kind, key): &Name) -> Option<Object> {
        if *kind == Plan::kind() {
            if let Some(route) = mesh::route_of(key) {
                return Plan::for_mesh(state, &route);
            }
            let name = skep_net_gateway::Name::from_key(key).filter(|_| state.format() >= GATEWAYS_SINCE)?;
            return Some(Plan::of(state, &name)?.to_object(&name));
        }
        for_agents(
            state
                .object(*kind, key)
                .filter(|object| self.is_for_agents(object, key))?,
        )
    }

    /// Of secrets, those alone that a served Ingress names; and never one of the cluster's trust.
    fn is_for_agents(&self, object: &Object, key: &ObjectKey) -> bool {
        match object {
            Object::Secret(secret) => !join::is_own(secret) && self.certificates.has(key),
            _ => true,
        }
    }

    fn forget_removals(&mut self) {
        while self.removals.len() > REMOVALS_MAX {
            let Some(oldest) = self.removals.pop_front() else {
                return;
            };
            self.forgotten = oldest;
            // An object that was recreated since is listed at a later change.
            if let Some(name) = self.changes.remove(&oldest) {
                self.documents.remove(&name);
            }
        }
    }
}

/// The Service of the resolver has no endpoints: each agent listens at its address. The label keeps agents of every release from
/// refusing the queries.
fn for_agents(object: &Object) -> Option<Object> {
    let mut reduced = reduced(object)?;
    if matches!(object, Object::Service(service) if service.spec.selector.is_empty())
        && object.key() == skep_controllers::ServiceRanges::resolver_key()
    {
        reduced
            .meta_mut()
            .labels
            .insert(PROXY_NAME.to_owned(), "resolver".to_owned());
    }
    Some(reduced)
}

fn is_only_for_proxies((kind, key): &Name) -> bool {
    *kind == Kind::Secret || *kind == Plan::kind() && mesh::route_of(key).is_none()
}

fn removal((kind, key): &Name) -> Removal {
    Removal {
        kind: kind.as_str().to_owned(),
        namespace: key.namespace.clone(),
        name: key.name.clone(),
        uid: String::new(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use skep_api::{Ingress, IngressTls, Secret, Time};
    use skep_state::{Change, DeleteOptions, Entry, Format, Verb};
    use skep_test_kit::{config_map, namespace, pod, secret, service};

    use super::*;

    fn apply(state: &mut State, change: Change) {
        let entry = Entry {
            request_id: String::new(),
            sent: None,
            now: Time::from_secs(0),
            changes: vec![change],
        };
        for outcome in state.apply(&entry) {
            outcome.expect("the change is accepted");
        }
    }

    fn state() -> State {
        let mut state = State::default();
        let program = "".into();
        apply(
            &mut state,
            Change::new(Verb::Raise(Format { number: 3, program })),
        );
        apply(&mut state, Change::create(namespace("default")));
        state
    }

    fn delete(state: &mut State, kind: Kind, name: &str) {
        let object = state
            .object(kind, &ObjectKey::new("default", name))
            .unwrap()
            .clone();
        let options = DeleteOptions {
            grace_seconds: Some(0),
            ..DeleteOptions::default()
        };
        apply(state, Change::delete(&object, options));
    }

    /// The state of an agent that applies all messages.
    #[derive(Default)]
    struct Agent {
        has_no_ingress: bool,
        cursor: Option<u64>,
        has: BTreeMap<String, Object>,
    }

    impl Agent {
        /// Applies the next update, and summarizes it in one line.
        fn listen(&mut self, feed: &Feed) -> String {
            let update = feed.since(self.cursor, !self.has_no_ingress);
            self.cursor = Some(feed.last());
            let mut line = if update.is_snapshot { "all:" } else { "news:" }.to_owned();
            if update.is_snapshot {
                self.has.clear();
            }
            for gone in update.removals {
                let name = format!("{}/{}", gone.kind, gone.name);
                self.has.remove(&name);
                line += &format!(" -{name}");
            }
            for document in update.upserts {
                let object = convert::from_struct(document).unwrap();
                let name = format!("{}/{}", object.kind(), object.meta().name);
                line += &format!(" {name}");
                self.has.insert(name, object);
            }
            line
        }
    }

    #[test]
    fn agents_receive_what_the_network_needs_and_what_changed_of_it() {
        let mut state = state();
        let mut feed = Feed::default();
        let mut agent = Agent::default();
        apply(&mut state, Change::create(config_map("settings")));
        assert!(feed.follow(&state));
        assert_eq!(agent.listen(&feed), "all: Namespace/default");
        apply(&mut state, Change::create(config_map("more")));
        assert!(!feed.follow(&state), "no agent needs it");
        apply(&mut state, Change::create(service("web")));
        apply(&mut state, Change::create(service("db")));
        assert!(feed.follow(&state));
        delete(&mut state, Kind::Service, "db");
        apply(&mut state, Change::create(service("api")));
        assert!(feed.follow(&state));
        assert_eq!(agent.listen(&feed), "news: -Service/db Service/web Service/api");
        assert_eq!(
            Agent::default().listen(&feed),
            "all: Namespace/default Service/api Service/web"
        );
    }

    fn ingress(secret: &str) -> Ingress {
        let mut ingress = Ingress::default();
        ingress.metadata.name = "shop".to_owned();
        ingress.metadata.namespace = "default".to_owned();
        ingress.metadata.uid = "ingress".to_owned();
        ingress.spec.tls = vec![IngressTls {
            secret_name: secret.to_owned(),
            ..IngressTls::default()
        }];
        ingress
    }

    fn tls(name: &str) -> Secret {
        let mut secret = secret(name).data("tls.crt", "").build();
        secret.r#type = "kubernetes.io/tls".to_owned();
        secret
    }

    #[test]
    fn of_secrets_agents_get_those_that_served_ingresses_name() {
        let mut state = state();
        let mut feed = Feed::default();
        let mut agent = Agent::default();
        for name in ["one", "two", "other"] {
            apply(&mut state, Change::create(tls(name)));
        }
        let class = |name: &str, controller: &str, is_default: bool| {
            let mut class = skep_api::IngressClass::default();
            class.metadata.name = name.to_owned();
            class.metadata.uid = name.to_owned();
            class.spec.controller = controller.to_owned();
            let default = skep_api::IngressClass::IS_DEFAULT.to_owned();
            class.metadata.annotations.insert(default, is_default.to_string());
            Change::create(class)
        };
        apply(&mut state, class("theirs", "example.com/x", false));
        apply(&mut state, Change::create(ingress("one")));
        feed.follow(&state);
        assert!(
            !agent.listen(&feed).contains("Secret"),
            "the Ingress may be another program's"
        );
        apply(&mut state, class("skep", "skep.io/ingress", true));
        feed.follow(&state);
        assert_eq!(agent.listen(&feed), "news: IngressClass/skep Secret/one");
        let mut without = Agent {
            has_no_ingress: true,
            ..Agent::default()
        };
        assert!(!without.listen(&feed).contains("Secret"));
        let mut changed = ingress("two");
        changed.metadata.uid.clear();
        apply(&mut state, Change::new(Verb::Update(Box::new(changed.into()))));
        feed.follow(&state);
        assert_eq!(agent.listen(&feed), "news: -Secret/one Ingress/shop Secret/two");
        assert_eq!(
            without.listen(&feed),
            "news: -Secret/one -Secret/two Ingress/shop"
        );
        delete(&mut state, Kind::Ingress, "shop");
        feed.follow(&state);
        assert_eq!(agent.listen(&feed), "news: -Ingress/shop -Secret/two");
    }

    #[test]
    fn of_a_secret_with_passwords_agents_get_only_these() {
        let mut state = state();
        let mut feed = Feed::default();
        // `$2y$`, `token` and `bob:x`.
        let users = secret("users")
            .data("ann", "JDJ5JA==")
            .data("token", "dG9rZW4=")
            .data("auth", "Ym9iOng=");
        apply(&mut state, Change::create(users.build()));
        let mut guarded = ingress("");
        guarded.spec.ingress_class_name = Some("nginx".to_owned());
        let annotations = &mut guarded.metadata.annotations;
        annotations.insert(format!("{}auth-secret", Ingress::OPTION), "users".to_owned());
        apply(&mut state, Change::create(guarded));
        feed.follow(&state);
        let objects = feed
            .since(None, true)
            .upserts
            .into_iter()
            .map(|one| convert::from_struct(one).unwrap());
        let keys = objects.flat_map(|object| match object {
            Object::Secret(secret) => secret.data.keys().cloned().collect(),
            _ => Vec::new(),
        });
        assert_eq!(Vec::from_iter(keys), ["ann", "auth"]);
    }

    #[test]
    fn an_agent_that_missed_more_removals_than_are_remembered_receives_a_snapshot() {
        let mut state = state();
        let mut feed = Feed::default();
        let mut agent = Agent::default();
        feed.follow(&state);
        agent.listen(&feed);
        for _ in 0..=REMOVALS_MAX {
            apply(&mut state, Change::create(pod("short").label("a", "b")));
            feed.follow(&state);
            delete(&mut state, Kind::Pod, "short");
            feed.follow(&state);
        }
        apply(&mut state, Change::create(pod("last")));
        feed.follow(&state);
        assert_eq!(agent.listen(&feed), "all: Namespace/default Pod/last");
        assert!(feed.changes.len() <= REMOVALS_MAX + 2);
    }

    proptest! {
        #[test]
        fn incremental_updates_add_up_to_the_snapshot(
            steps in prop::collection::vec((0..4_u8, 0..5_u8, any::<bool>(), any::<bool>()), 1..60),
        ) {
            let mut state = state();
            let mut feed = Feed::default();
            let mut agent = Agent::default();
            for (step, (kind, number, follows, listens)) in steps.into_iter().enumerate() {
                let name = format!("n{number}");
                let (kind, object): (_, Object) = match kind {
                    0 => (Kind::Service, service(&name).uid(&format!("s{step}")).into()),
                    1 => (Kind::ConfigMap, config_map(&name).uid(&format!("c{step}")).into()),
                    _ => (Kind::Pod, pod(&name).uid(&format!("p{step}")).label("step", &step.to_string()).into()),
                };
                if state.object(kind, &ObjectKey::new("default", &name)).is_some() {
                    delete(&mut state, kind, &name);
                } else {
                    apply(&mut state, Change::create(object));
                }
                if follows {
                    feed.follow(&state);
                }
                if listens {
                    agent.listen(&feed);
                }
            }
            feed.follow(&state);
            agent.listen(&feed);
            let mut fresh = Feed::default();
            let mut all = Agent::default();
            fresh.follow(&state);
            all.listen(&fresh);
            prop_assert_eq!(agent.has, all.has);
        }
    }
}
