//! A single machine whose clock was far ahead when it made its CA.

use skep_tests::{Clock, Cluster, Engine, eventually};

use super::SOON;

#[test]
fn skep_still_works_and_a_new_ca_lets_kubectl_in() {
    let mut cluster = Cluster::prepare(Engine::shared());
    let clock = Clock::new(cluster.path("clock"));
    clock.set(20 * 365 * 24 * 3600);
    cluster.listen();
    cluster.up_with_clock(&clock);
    cluster.wait_for_node();
    cluster.kill();

    cluster.up_and_wait();
    let kubectl = cluster.tool("kubectl");
    assert_ne!(kubectl.run(&["get", "nodes"]).code, 0);
    cluster.ok(&["ca", "rotate"]);
    cluster.kill();

    cluster.up();
    eventually("kubectl works", SOON, || {
        (kubectl.run(&["get", "nodes"]).code == 0).then_some(())
    });
}
