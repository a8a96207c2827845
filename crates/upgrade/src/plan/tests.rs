use expect_test::expect;

use super::*;

/// Servers a (the leader), b and c; nodes x and y in the pool general, and z in the pool trial. All have the program.
struct World {
    upgrade: Upgrade,
    machines: Vec<Machine>,
    format: u32,
    lineage: &'static str,
    /// The machine on which the new program fails.
    broken: &'static str,
}

impl World {
    fn new() -> Self {
        let upgrade = Upgrade::default();
        let staged = |name| Machine {
            step: Step::Staged,
            ..Machine::server(&upgrade, name)
        };
        let servers = ["a", "b", "c"].map(|name| Machine {
            votes: true,
            leads: name == "a",
            ..staged(name)
        });
        let nodes = [("x", "general"), ("y", "general"), ("z", "trial")].map(|(name, pool)| Machine {
            role: Role::Node,
            id: Role::Node.id(name),
            pool: pool.to_owned(),
            ..staged(name)
        });
        Self {
            machines: [servers, nodes].concat(),
            upgrade,
            format: 6,
            lineage: "first",
            broken: "",
        }
    }

    fn machine(&mut self, id: &str) -> &mut Machine {
        self.machines.iter_mut().find(|machine| machine.id == id).unwrap()
    }

    fn plan(&mut self) -> String {
        let cluster = Cluster {
            machines: &self.machines,
            format: self.format,
            lineage: self.lineage,
        };
        self.upgrade.status = plan(&self.upgrade, cluster);
        assert_eq!(
            plan(&self.upgrade, cluster),
            self.upgrade.status,
            "planning again changes nothing"
        );
        format!("{:?} {}", self.upgrade.status.phase, self.upgrade.status.message)
            .trim()
            .to_owned()
    }

    /// Plans and executes until no machine is restarting.
    fn run(&mut self) -> String {
        let mut lines = vec![self.plan()];
        while !self.upgrade.status.restarting.is_empty() {
            for machine in &mut self.machines {
                machine.step = match order(&self.upgrade, &machine.id).action() {
                    Action::Switch if machine.id == self.broken => Step::Failed,
                    Action::Switch => Step::Upgraded,
                    Action::Revert => Step::Reverted,
                    Action::Fetch | Action::Unspecified => machine.step,
                };
            }
            lines.push(self.plan());
        }
        lines.join("\n")
    }
}

#[test]
fn servers_go_one_by_one_with_the_leader_last_and_nodes_by_pools() {
    let mut world = World::new();
    world.upgrade.spec.pools = vec!["trial".to_owned()];
    world.upgrade.spec.max_parallel = 5;
    expect![[r#"
        Running restarting server/b
        Running restarting server/c
        Running restarting server/a
        Running restarting node/z
        Running restarting node/x, node/y
        Complete"#]]
    .assert_eq(&world.run());
}

#[test]
fn a_failure_rolls_back_nodes_and_then_servers() {
    let mut world = World {
        broken: "node/y",
        ..World::new()
    };
    expect![[r#"
        Running restarting server/b
        Running restarting server/c
        Running restarting server/a
        Running restarting node/x
        Running restarting node/y
        RollingBack restarting node/x
        RollingBack restarting server/b
        RollingBack restarting server/c
        RollingBack restarting server/a
        RolledBack"#]]
    .assert_eq(&world.run());
    assert_eq!(world.upgrade.status.rollback_cause, "node/y (Failed)");
    assert_eq!(order(&world.upgrade, "node/z"), UpgradeOrder::default());
}

#[test]
fn no_server_restarts_while_a_voter_is_away_or_fetching() {
    let mut world = World::new();
    world.machine("server/c").step = Step::Fetching;
    assert_eq!(world.run(), "Running waiting for server/c (Fetching)");
    world.machine("server/c").step = Step::Upgraded;
    world.machine("server/c").away = Some(Duration::ZERO);
    assert_eq!(world.run(), "Running waiting for server/c (not ready)");
    world.machine("server/c").votes = false;
    assert_eq!(world.plan(), "Running restarting server/b");
}

#[test]
fn a_node_that_was_away_follows_later_and_fails_alone() {
    let mut world = World {
        broken: "node/x",
        ..World::new()
    };
    world.machine("node/x").away = Some(Duration::ZERO);
    assert!(world.run().ends_with("Waiting waiting for node/x (not ready)"));
    world.machine("node/x").away = None;
    assert_eq!(
        world.run(),
        "Waiting restarting node/x\nWaiting waiting for node/x (Failed)"
    );
}

#[test]
fn a_node_that_is_switched_off_during_its_restart_is_awaited_for_twice_the_timeout() {
    let mut world = World::new();
    world.machines.retain(|machine| machine.role == Role::Node);
    world.plan();
    world.machine("node/x").away = Some(Duration::from_secs(599));
    assert_eq!(world.plan(), "Running restarting node/x");
    world.machine("node/x").away = Some(Duration::from_secs(600));
    assert_eq!(world.plan(), "Running restarting node/y");
}

#[test]
fn a_node_that_missed_the_rollback_returns_later() {
    let mut world = World::new();
    world.run();
    world.upgrade.spec.rollback = true;
    world.machine("node/z").away = Some(Duration::ZERO);
    assert!(world.run().ends_with("RolledBack waiting for node/z (not ready)"));
    world.machine("node/z").away = None;
    assert_eq!(world.run(), "RolledBack restarting node/z\nRolledBack");
}

#[test]
fn a_rollback_waits_for_the_restarting_machine() {
    let mut world = World::new();
    world.plan();
    world.upgrade.spec.rollback = true;
    assert_eq!(world.run(), "RollingBack restarting server/b\nRolledBack");
}

#[test]
fn a_paused_upgrade_only_fetches() {
    let mut world = World::new();
    world.upgrade.spec.paused = true;
    assert_eq!(world.run(), "Running paused: continue with `skep upgrade resume`");
    assert_eq!(order(&world.upgrade, "server/b").action(), Action::Fetch);
}

#[test]
fn a_raised_format_rules_out_a_rollback() {
    let mut world = World::new();
    world.run();
    world.format = 7;
    world.upgrade.spec.rollback = true;
    assert!(
        world
            .run()
            .starts_with("Complete cannot roll back: the state went from format 6 to 7")
    );
}

#[test]
fn a_restored_cluster_does_not_continue() {
    let mut world = World::new();
    world.plan();
    world.lineage = "second";
    assert!(world.run().starts_with("Abandoned"));
    assert_eq!(order(&world.upgrade, "server/b"), UpgradeOrder::default());
}
