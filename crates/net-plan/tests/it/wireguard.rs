//! The route from node `a` to node `b` while WireGuard is switched on and off, and while its keys are rotated.

use expect_test::expect_file;
use skep_api::{
    Namespace,
    tunnels::{Encryption, Listener, Tunnels, WireguardKey},
};
use skep_net_plan::{
    Device, Observed, Planner,
    facts::reduced,
    links::{Slot, Transport},
    rules::Script,
};

use crate::{
    cluster::{NodeA, node},
    script::check_with_nft,
};

const VXLAN: Option<Transport> = Some(Transport::Vxlan([2, 0x73, 10, 64, 2, 0]));
const FIRST: Option<Transport> = Some(Transport::Wireguard(Slot::A));
const SECOND: Option<Transport> = Some(Transport::Wireguard(Slot::B));

#[test]
fn all_blocks_of_a_node_lead_to_its_one_device() {
    let mut planner = Pair::new(None, None).other(&[1], false).0;
    let key = skep_api::ObjectKey::cluster("b");
    let mut other = planner.facts().get::<skep_api::Node>(&key).unwrap().clone();
    other.spec.additional_pod_cidrs = vec!["10.64.255.0/24".to_owned()];
    planner.set(&reduced(&other.into()).unwrap());
    planner.set_ipv6(Some("fd00:1::/64".parse().unwrap()));

    let blocks = [
        "10.64.2.0/24",
        "10.64.255.0/24",
        "fd00:1::a40:200/120",
        "fd00:1::a40:ff00/120",
    ];
    let blocks = blocks.map(|block| block.parse::<skep_api::Cidr>().unwrap());
    let routes = planner.whole().peers.unwrap();
    assert_eq!(Vec::from_iter(routes.iter().map(|route| route.pods)), blocks);
    assert!(routes.iter().all(|route| Some(route.transport) == VXLAN));
    assert_eq!(planner.wireguard_peers(&"1".to_owned())[0].pods, blocks);
}

/// Generations are 1 and 2, on the devices of that number.
struct Pair(Planner);

impl Pair {
    fn new(wanted: Option<u8>, settled: Option<u8>) -> Self {
        let mut namespace = Namespace::default();
        namespace.metadata.name = Encryption::key().name;
        let [wanted, settled] =
            [wanted, settled].map(|transport| transport.map(|generation| generation.to_string()));
        Encryption { wanted, settled }.write(&mut namespace);
        let mut planner = NodeA::new(&[namespace.into()]).planner;
        planner.set_underlay(skep_net_plan::Underlay {
            vxlan_id: 7,
            family: skep_net_plan::IpFamily::IPv4,
        });
        Self(planner)
    }

    /// Node `b` reports these keys.
    fn other(mut self, generations: &[u8], enforced: bool) -> Self {
        let listener = |generation: &u8| {
            let key = WireguardKey([*generation; 32]);
            (generation.to_string(), Listener { key, port: 7446 })
        };
        let report = Tunnels {
            wireguard: generations.iter().map(listener).collect(),
            enforced,
            ..Tunnels::default()
        };
        let mut other = node("b", "192.168.0.2", "10.64.2.0/24");
        let annotations = &mut other.meta_mut().annotations;
        annotations.insert(Tunnels::ANNOTATION.to_owned(), report.to_annotation());
        self.0.set(&reduced(&other).unwrap());
        self
    }

    /// Node `a` has both devices, handshakes of these generations, and no answers from the silent nodes.
    fn own(mut self, handshakes: &[u8], silent: &[&str]) -> Self {
        let device = |(generation, slot): (u8, Slot)| {
            let connected = handshakes.iter().map(|one| WireguardKey([*one; 32])).collect();
            let key = WireguardKey([0; 32]);
            (generation.to_string(), Device { slot, key, connected })
        };
        self.0.observe(Observed {
            devices: (1..).zip(Slot::ALL).map(device).collect(),
            silent: silent.iter().map(|name| (*name).to_owned()).collect(),
        });
        self
    }

    /// The route, and whether it has yet to move.
    fn route(mut self) -> (Option<Transport>, bool) {
        let transport = self.0.whole().peers.unwrap().pop().map(|peer| peer.transport);
        (transport, !self.0.pending().is_empty())
    }
}

#[test]
fn a_route_moves_to_wireguard_after_the_handshake() {
    let on = || Pair::new(Some(1), None).other(&[1], false);
    assert_eq!(on().own(&[], &[]).route(), (VXLAN, true));
    assert_eq!(on().own(&[1], &[]).route(), (FIRST, false));
}

#[test]
fn a_node_that_is_not_reached_anyway_holds_nothing_up() {
    let on = Pair::new(Some(1), None).other(&[1], false);
    assert_eq!(on.own(&[], &["b"]).route(), (FIRST, false));
}

#[test]
fn a_node_without_a_key_keeps_plain_text_until_encryption_is_enforced() {
    let route = |settled| {
        Pair::new(Some(1), settled)
            .other(&[], false)
            .own(&[], &["b"])
            .route()
    };
    assert_eq!(route(None), (VXLAN, true));
    assert_eq!(route(Some(1)), (None, false));
}

#[test]
fn the_old_key_serves_until_the_new_one_works() {
    let rotating = |keys| Pair::new(Some(2), Some(1)).other(keys, true);
    assert_eq!(rotating(&[1]).own(&[1], &[]).route(), (FIRST, true));
    assert_eq!(rotating(&[1, 2]).own(&[1], &[]).route(), (FIRST, true));
    assert_eq!(rotating(&[1, 2]).own(&[1, 2], &[]).route(), (SECOND, false));
}

#[test]
fn plain_text_is_sent_again_once_the_receiver_accepts_it() {
    let off = |enforced| Pair::new(None, Some(1)).other(&[1], enforced).own(&[1], &[]);
    assert_eq!(off(true).route(), (FIRST, true));
    assert_eq!(off(false).route(), (VXLAN, false));
}

#[test]
fn rules_that_enforce_encryption() {
    let changes = Pair::new(Some(1), Some(1)).0.plan().changes;
    let script = Script {
        table: "skep",
        changes: &changes,
    }
    .to_string();
    expect_file!["../golden/wireguard.nft"].assert_eq(&script);
    check_with_nft(&script);
}
