//! Waits for the servers and nodes of a [`ControlPlane`].

use std::time::Duration;

use skep_proto::MemberInfo;

use super::{ControlPlane, SOON};
use crate::{as_soon_as, observer::ready_is};

impl ControlPlane {
    /// Waits until an agent's node has this status of the condition Ready.
    pub fn wait_for_node(&self, index: usize, ready: &str) {
        let name = &self.agents[index].name;
        self.watch(
            &format!("node/{name}"),
            &format!("node {name} is Ready={ready}"),
            Duration::from_secs(120),
            |node| ready_is(&node, ready),
        );
    }

    /// Waits until this many voters are reachable.
    pub fn wait_for_voters(&self, count: usize) {
        self.wait_for_members(&format!("{count} servers vote"), |members| {
            let reachable = members.iter().filter(|member| member.lag.is_some());
            let voters = reachable.filter(|member| member.leads || (member.voter && !member.witness));
            (voters.count() == count).then_some(())
        });
    }

    /// The index of the leader.
    pub fn leader(&self) -> usize {
        self.wait_for_members("a server leads", |members| {
            let leader = members.iter().find(|member| member.leads)?;
            self.servers.iter().position(|server| server.name == leader.name)
        })
    }

    /// Ends with one `skep member list`, which notes the servers' addresses in the config.
    pub(super) fn wait_for_members<T>(&self, what: &str, check: impl Fn(&[MemberInfo]) -> Option<T>) -> T {
        as_soon_as(what, SOON, || {
            check(&self.observer().members()).filter(|_| self.skep(&["member", "list"]).code == 0)
        })
    }

    /// The line of a server in `skep member list`; empty if there is none.
    pub fn member(&self, name: &str) -> String {
        let listed = self.skep(&["member", "list"]).stdout;
        let line = listed
            .lines()
            .find(|line| line.split_whitespace().next() == Some(name));
        line.unwrap_or_default().to_owned()
    }
}
