//! `skep what-if` from the command line to the server; the predictions themselves are tested in the simulator.

use super::{deployment, harness::Cluster};

#[test]
fn a_prediction_changes_nothing_and_can_fail_a_pipeline() {
    let cluster = Cluster::start();
    cluster.write("web.yaml", &deployment("web", 0));
    cluster.ok("apply -f web.yaml");

    assert!(
        cluster
            .ok("what-if scale deployment/web=40")
            .contains("40 pods would have no node")
    );
    assert_eq!(
        cluster.ok("what-if scale web=3 -o jsonpath={.unplaced[0].pods}"),
        "3"
    );
    assert_eq!(cluster.skep("what-if scale web=3 --check").code, 1);
    assert_eq!(cluster.ok("get pods -o name"), "");
    assert!(
        cluster
            .fails("what-if lose zone/a")
            .contains("there is no zone `a`")
    );
}
