//! Accepts pods in the firewalls that use iptables. Docker and ufw set the policy of the chain `FORWARD` to DROP, which an accept in
//! another table cannot overrule. The exceptions go into Docker's chain `DOCKER-USER`; with engines that use nftables and have no
//! such chain, at the end of `FORWARD`.

use std::{fs, io, process::Command};

use nix::sys::socket::SockProtocol;
use skep_net_plan::{Cidr, IpFamily};

use crate::{
    Error,
    error::OperationContext,
    filter::{family_number, has_chain},
    netlink::Socket,
};

pub(crate) const TABLE: &str = "filter";
pub(crate) const DOCKER_USER: &str = "DOCKER-USER";
pub(crate) const FORWARD: &str = "FORWARD";

/// Accepts packets from and to pods.
pub(crate) fn accept(owner: &str, pods: Cidr) -> Result<(), Error> {
    for program in programs(IpFamily::of(pods.address))? {
        let mut verb = "-I";
        let mut chain = DOCKER_USER;
        let mut rules = program.rules(DOCKER_USER)?;
        if rules.is_empty() {
            (verb, chain, rules) = ("-A", FORWARD, program.rules(FORWARD)?);
            if !rules.lines().any(|line| line == "-P FORWARD DROP") {
                continue;
            }
        }
        for direction in ["-s", "-d"] {
            let rule = rule(owner, pods, direction);
            if !rules.lines().any(|line| is_same(line, &rule)) {
                program.run(verb, chain, &rule)?;
            }
        }
    }
    Ok(())
}

/// Removes an owner's rules.
pub(crate) fn withdraw(owner: &str, family: IpFamily) -> Result<(), Error> {
    for program in programs(family)? {
        for chain in [DOCKER_USER, FORWARD] {
            for line in program.rules(chain)?.lines().filter(|line| line.contains(owner)) {
                let words = line.split_whitespace().skip(2);
                let rule: Vec<String> = words.map(|word| word.replace('"', "")).collect();
                program.run("-D", chain, &rule)?;
            }
        }
    }
    Ok(())
}

fn rule(owner: &str, pods: Cidr, direction: &str) -> Vec<String> {
    let block = pods.to_string();
    let words = [
        direction,
        &block,
        "-m",
        "comment",
        "--comment",
        owner,
        "-j",
        "ACCEPT",
    ];
    words.map(str::to_owned).to_vec()
}

/// True if a line of `iptables -S` contains all arguments of the rule.
fn is_same(line: &str, rule: &[String]) -> bool {
    let line = line.replace('"', "");
    let words: Vec<&str> = line.split_whitespace().collect();
    rule.iter().all(|word| words.contains(&word.as_str()))
}

/// A variant of `iptables` that is in use: `iptables-nft` and `iptables-legacy` have separate rules.
struct Program(&'static str);

/// Checks over netlink first, because running `iptables-legacy` creates its tables.
fn programs(family: IpFamily) -> Result<Vec<Program>, Error> {
    let (with_nft, with_legacy, names) = match family {
        IpFamily::IPv4 => ("iptables-nft", "iptables-legacy", "ip_tables_names"),
        IpFamily::IPv6 => ("ip6tables-nft", "ip6tables-legacy", "ip6_tables_names"),
    };
    let mut programs = Vec::new();
    let mut socket = Socket::open(SockProtocol::NetlinkNetFilter).doing("open a netlink socket")?;
    let mut has = |chain| {
        has_chain(&mut socket, family_number(family), TABLE, chain)
            .doing(format_args!("look for the chain {chain}"))
    };
    if has(DOCKER_USER)? || has(FORWARD)? && is_installed() {
        programs.push(Program(with_nft));
    }
    let legacy = fs::read_to_string(format!("/proc/thread-self/net/{names}")).unwrap_or_default();
    if legacy.lines().any(|table| table == TABLE) {
        programs.push(Program(with_legacy));
    }
    Ok(programs)
}

/// A machine without iptables may have a chain `FORWARD` that was written with nft.
fn is_installed() -> bool {
    Program("iptables-nft").output(&["--version".to_owned()]).is_ok()
}

impl Program {
    /// The declaration and rules of a chain, as arguments; empty if there is no such chain.
    fn rules(&self, chain: &str) -> Result<String, Error> {
        let output = self.output(&["-S".to_owned(), chain.to_owned()])?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    fn run(&self, verb: &str, chain: &str, rule: &[String]) -> Result<(), Error> {
        let mut arguments = vec![verb.to_owned(), chain.to_owned()];
        arguments.extend_from_slice(rule);
        let output = self.output(&arguments)?;
        if output.status.success() {
            return Ok(());
        }
        let words = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        Err(io::Error::other(words)).doing(format_args!("run {} {}", self.0, arguments.join(" ")))
    }

    fn output(&self, arguments: &[String]) -> Result<std::process::Output, Error> {
        let run = |program: &str| Command::new(program).args(["-w", "10"]).args(arguments).output();
        let output = match run(self.0) {
            // Older systems have one only.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                run(self.0.split('-').next().unwrap_or_default())
            }
            output => output,
        };
        output.doing(format_args!(
            "run {}, to let pods past the machine's firewall",
            self.0
        ))
    }
}
