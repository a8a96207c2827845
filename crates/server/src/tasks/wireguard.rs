//! Ends a transition of the encryption between nodes once all of them send as wanted, and asks for new keys when they are due.

use std::{sync::Arc, time::Duration};

use skep_api::{
    Kind, Namespace, Node, Time,
    tunnels::{Encryption, is_awaited},
};
use skep_state::Change;

use crate::{
    clock::now,
    failure::Failure,
    replica::Replica,
    tasks::{
        queue::{KeyedQueue, Requeue, When},
        runner::Task,
    },
};

/// How long the nodes keep their keys. WireGuard derives new session keys from them every two minutes.
const KEY_LIFETIME: Duration = Duration::from_secs(30 * 24 * 3600);
/// How often the age of the keys is checked.
const CHECK_EVERY: Duration = Duration::from_secs(3600);

pub(super) struct Wireguard(pub Arc<Replica>);

impl Task for Wireguard {
    const NAME: &'static str = "wireguard";
    const DEBOUNCE: Duration = Duration::from_millis(200);
    type Queue = KeyedQueue<When>;

    fn queue(&self) -> Self::Queue {
        KeyedQueue::new(When(|event| matches!(event.kind, Kind::Node | Kind::Namespace)))
    }

    async fn reconcile(&self, (): ()) -> Result<Requeue, Failure> {
        let change = {
            let state = self.0.view();
            let namespace = state.get::<Namespace>(&Encryption::key());
            let next = next(Encryption::of(namespace), state.list(None), now());
            namespace.cloned().zip(next)
        };
        if let Some((mut namespace, next)) = change {
            next.write(&mut namespace);
            // A refused change has lost against another write, which causes another call.
            self.0.propose("", vec![Change::update(namespace)]).await?;
        }
        Ok(Requeue::After(CHECK_EVERY))
    }
}

/// The next setting; `None` if this one stays.
fn next<'a>(present: Encryption, nodes: impl Iterator<Item = &'a Node>, now: Time) -> Option<Encryption> {
    if present.is_settled() {
        // A time far in the future is of a client's wrong clock.
        let is_fresh = |made: Time| now.since(made).max(made.since(now)) < KEY_LIFETIME;
        let is_due = !present.wanted.as_ref()?.parse().is_ok_and(is_fresh);
        let wanted = Some(now.to_string());
        return is_due.then_some(Encryption { wanted, ..present });
    }
    // If all nodes are lost, it is more likely the server that is cut off.
    let mut awaited = nodes.filter(|node| is_awaited(node)).peekable();
    let may_settle = awaited.peek().is_some() || present.wanted.is_none();
    (may_settle && !awaited.any(|node| present.waits_for(node))).then(|| Encryption {
        settled: present.wanted.clone(),
        ..present
    })
}

#[cfg(test)]
mod tests {
    use skep_api::tunnels::{Listener, Tunnels, WireguardKey};

    use super::*;

    const OLD: &str = "2026-01-01T00:00:00Z";
    const NEW: &str = "2026-01-31T00:00:00Z";

    fn setting(wanted: Option<&str>, settled: Option<&str>) -> Encryption {
        Encryption {
            wanted: wanted.map(str::to_owned),
            settled: settled.map(str::to_owned),
        }
    }

    fn node(keys: &[&str], sends: Option<&str>) -> Node {
        let listener = Listener {
            key: WireguardKey([1; 32]),
            port: 7446,
        };
        let report = Tunnels {
            wireguard: keys.iter().map(|key| ((*key).to_owned(), listener)).collect(),
            sends: sends.map(str::to_owned),
            ..Tunnels::default()
        };
        let mut node = Node::default();
        node.metadata
            .annotations
            .insert(Tunnels::ANNOTATION.to_owned(), report.to_annotation());
        node
    }

    fn after(present: &Encryption, nodes: &[Node], now: &str) -> Option<Encryption> {
        next(present.clone(), nodes.iter(), now.parse().unwrap())
    }

    #[test]
    fn plain_text_is_refused_only_when_no_node_sends_it() {
        let switching = setting(Some(OLD), None);
        let done = node(&[OLD], Some(OLD));
        for behind in [node(&[OLD], None), node(&[], None), Node::default()] {
            assert_eq!(after(&switching, &[done.clone(), behind], OLD), None);
        }
        assert_eq!(after(&switching, &[], OLD), None);
        assert_eq!(
            after(&switching, &[done], OLD),
            Some(setting(Some(OLD), Some(OLD)))
        );
    }

    #[test]
    fn keys_are_rotated_after_thirty_days() {
        let on = setting(Some(OLD), Some(OLD));
        assert_eq!(after(&on, &[], "2026-01-30T23:00:00Z"), None);
        assert_eq!(after(&on, &[], NEW), Some(setting(Some(NEW), Some(OLD))));
        assert_eq!(after(&Encryption::default(), &[], NEW), None);
    }

    #[test]
    fn a_rotation_waits_for_the_nodes_that_use_the_old_keys() {
        let rotating = setting(Some(NEW), Some(OLD));
        let done = node(&[OLD, NEW], Some(NEW));
        assert_eq!(
            after(&rotating, &[done.clone(), node(&[OLD, NEW], Some(OLD))], NEW),
            None
        );
        let settled = after(&rotating, &[done, node(&[], None)], NEW);
        assert_eq!(settled, Some(setting(Some(NEW), Some(NEW))));
    }
}
