//! The rules that let the resolver answer at port 53 in a pod without occupying that port.
//!
//! Linux lets nobody listen on a port of all addresses while one of them has a listener.

use std::net::IpAddr;

use super::resolv_conf::DNS_PORT;
use crate::rules::{ChainType, Change, Field, Hook, HookPoint, PortRewrite, Rule, Step, Test, Value};

/// The port of the resolver's sockets. IANA has not assigned it.
pub const PORT: u16 = 16;

/// Queries change their port after the pod's own firewall, and answers before connection tracking, so both see only 53.
pub fn rules(resolver: IpAddr) -> Vec<Change> {
    let chains = [
        (
            "queries",
            HookPoint::Input,
            1000,
            Field::Destination,
            DNS_PORT,
            PORT,
        ),
        ("answers", HookPoint::Output, -1000, Field::Source, PORT, DNS_PORT),
    ];
    let changes = chains.map(|(name, at, priority, field, from, to)| {
        let is_source = field == Field::Source;
        let rule = |is_tcp| {
            Rule(vec![
                Step::Test(field, Test::Is(Value::Address(resolver))),
                Step::RewritePort(PortRewrite {
                    is_tcp,
                    is_source,
                    from,
                    to,
                }),
            ])
        };
        let hook = Hook {
            r#type: ChainType::Filter,
            at,
            priority,
        };
        [
            Change::AddChain(name.into(), Some(hook)),
            Change::SetRules(name.into(), vec![rule(false), rule(true)]),
        ]
    });
    changes.concat()
}
