//! A cluster with an agent on each machine of a simulated network.

use crate::{ControlPlane, Lan, Machine};

/// The fields are dropped in this order: processes, their engines, the network.
pub struct LanCluster {
    /// The servers and agents; agent N runs on machine N.
    pub cluster: ControlPlane,
    /// The machines, each with an engine that has the tests' images.
    pub machines: Vec<Machine>,
    /// The network between the machines.
    pub lan: Lan,
}

impl LanCluster {
    /// Starts a server on each of the first `servers` machines, and an agent on all.
    pub fn start(machines: u8, servers: usize, server_flags: &[&str], agent_flags: &[&str]) -> Self {
        let lan = Lan::new();
        let machines: Vec<Machine> = (0..machines).map(|index| lan.machine(index)).collect();
        let mut cluster = ControlPlane::in_lan(&lan);
        for machine in &machines[..servers] {
            cluster.add_server(machine, server_flags);
        }
        if servers > 1 {
            cluster.wait_for_voters(servers);
        }
        for machine in &machines {
            cluster.add_agent(machine, &machine.engine.host(), agent_flags);
        }
        Self {
            cluster,
            machines,
            lan,
        }
    }
}
