//! Checks which required nftables features the kernel lacks.

use std::{net::Ipv6Addr, time::Duration};

use nix::errno::Errno;
use skep_net_plan::{
    IpFamily,
    rules::{ChainType, Change, Field, Hook, HookPoint, Rule, SetKind, Step, Target},
};

use super::batch::Batch;
use crate::{Error, netlink::Socket};

/// The missing features, found by transactions that are validated and not committed.
pub(super) fn missing(socket: &mut Socket, family: IpFamily) -> Vec<Error> {
    let services = "reaching pods through Services";
    let (nothing, routes, refusals, loopback) = match family {
        IpFamily::IPv4 => (
            "nftables (CONFIG_NF_TABLES_IPV4)",
            "routes in nftables (CONFIG_NFT_FIB_IPV4)",
            "refusals before routing (Linux 5.9, CONFIG_NFT_REJECT_IPV4)",
            [127, 0, 0, 1].into(),
        ),
        IpFamily::IPv6 => (
            "nftables (CONFIG_NF_TABLES_IPV6)",
            "routes in nftables (CONFIG_NFT_FIB_IPV6)",
            "refusals before routing (Linux 5.9, CONFIG_NFT_REJECT_IPV6)",
            Ipv6Addr::LOCALHOST.into(),
        ),
    };
    let needed = [
        (None, nothing, "the network of pods"),
        (
            Some(Step::Redirect(Target::One(loopback, 1))),
            "NAT in nftables (CONFIG_NFT_NAT)",
            services,
        ),
        (
            Some(Step::In {
                key: vec![Field::Random(2)],
                set: "numbers".into(),
            }),
            "random numbers in nftables (CONFIG_NFT_NUMGEN)",
            services,
        ),
        (Some(Step::ToNode), routes, "reaching Services by node ports"),
        (
            Some(Step::Redirected),
            "connections in nftables (CONFIG_NFT_CT)",
            "a NetworkPolicy",
        ),
        (
            Some(Step::Remember("clients".into())),
            "sets that rules add to",
            "session affinity",
        ),
        (
            Some(Step::Unreachable),
            refusals,
            "refusing connections to Services without endpoints",
        ),
        (
            Some(Step::Limit {
                per_minute: 1,
                burst: 1,
            }),
            "limits in nftables (CONFIG_NFT_LIMIT)",
            "the log of refused connections",
        ),
    ];
    let mut lacks = |step: &Option<Step>| {
        let checked = socket.execute(trial(family, step).only_check());
        checked.is_err_and(|error| error.errno != Errno::EPERM)
    };
    let mut missing = Vec::new();
    for (step, feature, without) in needed.into_iter().filter(|(step, ..)| lacks(step)) {
        missing.push(Error::Missing { feature, without });
        // Without a table or a NAT chain, the remaining features cannot be tested.
        if matches!(step, None | Some(Step::Redirect(_))) {
            break;
        }
    }
    missing
}

fn trial(family: IpFamily, step: &Option<Step>) -> Batch<'static> {
    let mut batch = Batch::new(family, "skep-trial", 0, None);
    batch.add_table();
    let Some(step) = step else {
        return batch;
    };
    let hook = Hook {
        r#type: ChainType::Nat,
        at: HookPoint::Prerouting,
        priority: 0,
    };
    let set = |key, timeout| SetKind {
        key: vec![key],
        data: None,
        timeout,
    };
    let changes = [
        Change::AddSet("numbers".into(), set(Field::Random(2), None)),
        Change::AddSet("clients".into(), set(Field::Source, Some(Duration::from_secs(1)))),
        Change::AddChain("trial".into(), Some(hook)),
        Change::SetRules("trial".into(), vec![Rule(vec![step.clone()])]),
    ];
    changes.iter().for_each(|change| batch.add(change));
    batch
}
