//! Rules in the syntax of the `nft` program, for people and tests.

use std::fmt::{self, Display, Formatter};

use super::{
    ChainType, Change, ConnectionState, Data, DataKind, Element, Field, Hook, HookPoint, Rule, SetKind, Step,
    Target, Test, Value, Verdict,
};

/// Changes as a script for `nft -f`.
#[derive(Clone, Copy, Debug)]
pub struct Script<'a> {
    /// The table, of the family `ip`.
    pub table: &'a str,
    /// The changes.
    pub changes: &'a [Change],
}

impl Display for Script<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let table = self.table;
        writeln!(f, "add table ip {table}")?;
        for change in self.changes {
            match change {
                Change::AddChain(name, hook) => {
                    writeln!(f, "add chain ip {table} {name}{}", Maybe(hook.as_ref()))?;
                }
                Change::SetRules(name, rules) => {
                    writeln!(f, "flush chain ip {table} {name}")?;
                    for rule in rules {
                        writeln!(f, "add rule ip {table} {name} {rule}")?;
                    }
                }
                Change::RemoveChain(name) => writeln!(f, "delete chain ip {table} {name}")?,
                Change::AddSet(name, kind) => writeln!(f, "add {} ip {table} {name} {kind}", word(kind))?,
                Change::AddElements(name, elements) => {
                    writeln!(
                        f,
                        "add element ip {table} {name} {{ {} }}",
                        Joined(elements, ", ")
                    )?;
                }
                Change::RemoveElements(name, elements) => {
                    writeln!(
                        f,
                        "delete element ip {table} {name} {{ {} }}",
                        Joined(elements, ", ")
                    )?;
                }
                Change::RemoveSet(name) => writeln!(f, "delete set ip {table} {name}")?,
            }
        }
        Ok(())
    }
}

fn word(kind: &SetKind) -> &'static str {
    if kind.data.is_some() { "map" } else { "set" }
}

struct Joined<'a, T>(&'a [T], &'static str);

impl<T: Display> Display for Joined<'_, T> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (index, item) in self.0.iter().enumerate() {
            let before = if index == 0 { "" } else { self.1 };
            write!(f, "{before}{item}")?;
        }
        Ok(())
    }
}

struct Maybe<'a>(Option<&'a Hook>);

impl Display for Maybe<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Some(hook) = self.0 else { return Ok(()) };
        let kind = match hook.r#type {
            ChainType::Filter => "filter",
            ChainType::Nat => "nat",
        };
        let point = match hook.at {
            HookPoint::Prerouting => "prerouting",
            HookPoint::Input => "input",
            HookPoint::Forward => "forward",
            HookPoint::Output => "output",
            HookPoint::Postrouting => "postrouting",
        };
        write!(f, " {{ type {kind} hook {point} priority {}; }}", hook.priority)
    }
}

impl Display for SetKind {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{{ typeof {}", Joined(&self.key, " . "))?;
        match self.data {
            None => {}
            Some(DataKind::Verdict) => f.write_str(" : verdict")?,
            Some(DataKind::Target) => f.write_str(" : ip daddr . th dport")?,
        }
        if let Some(timeout) = self.timeout {
            write!(f, "; flags dynamic,timeout; timeout {}s", timeout.as_secs())?;
        }
        f.write_str("; }")
    }
}

impl Display for Field {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Source => f.write_str("ip saddr"),
            Self::Destination => f.write_str("ip daddr"),
            Self::Protocol => f.write_str("meta l4proto"),
            Self::Port => f.write_str("th dport"),
            Self::InInterface => f.write_str("iifname"),
            Self::OutInterface => f.write_str("oifname"),
            Self::Random(below) => write!(f, "numgen random mod {below}"),
        }
    }
}

impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::Protocol(6) => f.write_str("tcp"),
            Self::Protocol(17) => f.write_str("udp"),
            Self::Protocol(132) => f.write_str("sctp"),
            Self::Protocol(number) => number.fmt(f),
            Self::Port(port) => port.fmt(f),
            Self::Interface(name) => write!(f, "\"{name}\""),
            Self::Number(number) => number.fmt(f),
        }
    }
}

impl Display for Element {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Joined(&self.key, " . ").fmt(f)?;
        match &self.data {
            None => Ok(()),
            Some(Data::Verdict(verdict)) => write!(f, " : {verdict}"),
            Some(Data::Target(address, port)) => write!(f, " : {address} . {port}"),
        }
    }
}

impl Display for Verdict {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Accept => f.write_str("accept"),
            Self::Drop => f.write_str("drop"),
            Self::Jump(chain) => write!(f, "jump {chain}"),
            Self::Goto(chain) => write!(f, "goto {chain}"),
        }
    }
}

impl Display for Rule {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Joined(&self.0, " ").fmt(f)
    }
}

impl Display for Step {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Test(field, test) => write!(f, "{field} {test}"),
            Self::In { key, set } => write!(f, "{} @{set}", Joined(key, " . ")),
            Self::Verdicts { key, map } => write!(f, "{} vmap @{map}", Joined(key, " . ")),
            Self::State(states) => write!(f, "ct state {}", Joined(states, ",")),
            Self::Redirected => f.write_str("ct status dnat"),
            Self::FromNode => f.write_str("fib saddr type local"),
            Self::ToNode => f.write_str("fib daddr type local"),
            Self::Limit { per_minute, burst } => {
                write!(f, "limit rate {per_minute}/minute burst {burst} packets")
            }
            Self::Syn => f.write_str("tcp flags & (syn | ack) == syn"),
            Self::Vxlan(id) => write!(f, "@th,96,24 {id:#x}"),
            Self::Marked(mark) => write!(f, "meta mark {mark:#x}"),
            Self::Source(address) => write!(f, "snat to {address} fully-random"),
            Self::SourceFromMark(None) => f.write_str("snat to meta mark"),
            Self::SourceFromMark(Some(prefix)) => write!(f, "snat to {prefix}/96 . meta mark"),
            Self::RewritePort(rewrite) => {
                let protocol = if rewrite.is_tcp { "tcp" } else { "udp" };
                let port = if rewrite.is_source { "sport" } else { "dport" };
                write!(
                    f,
                    "{protocol} {port} {} {protocol} {port} set {}",
                    rewrite.from, rewrite.to
                )
            }
            Self::Count => f.write_str("counter"),
            Self::Remember(set) => write!(f, "update @{set} {{ ip saddr }}"),
            Self::Log(prefix) => write!(f, "log prefix \"{prefix}\""),
            Self::Redirect(Target::One(address, port)) => write!(f, "dnat to {address}:{port}"),
            Self::Redirect(Target::Address(address)) => write!(f, "dnat to {address}"),
            Self::Redirect(Target::Mapped { key, map }) => {
                write!(f, "dnat ip addr . port to {} map @{map}", Joined(key, " . "))
            }
            Self::Masquerade => f.write_str("masquerade fully-random"),
            Self::Reset => f.write_str("reject with tcp reset"),
            Self::Unreachable => f.write_str("reject"),
            Self::Verdict(verdict) => verdict.fmt(f),
        }
    }
}

impl Display for Test {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Is(value) => value.fmt(f),
            Self::Within(block) => block.fmt(f),
            Self::Outside(block) => write!(f, "!= {block}"),
            Self::Between(first, last) => write!(f, "{first}-{last}"),
            Self::Prefix(prefix) => write!(f, "\"{prefix}*\""),
        }
    }
}

impl Display for ConnectionState {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Established => "established",
            Self::Related => "related",
            Self::Invalid => "invalid",
        })
    }
}
