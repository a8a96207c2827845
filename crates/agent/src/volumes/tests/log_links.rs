//! Links to logs.

use std::{fs, path::Path};

use serde_json::json;

use super::{Node, UID};
use crate::volumes::log_links::Log;

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

#[test]
fn links_lead_to_the_log_and_go_with_their_run_or_pod() {
    let mut node = Node::with(json!({ "emptyDir": {} }));
    let root = node.data.path().join("log");
    let link = |node: &Node, attempt, id: &str| {
        let file = node.data.path().join(id);
        fs::write(&file, id).unwrap();
        let log = Log {
            container: "main".to_owned(),
            attempt,
            id: id.to_owned(),
            file,
        };
        node.volumes.link_log(&root, &node.pod, &log).unwrap();
    };
    link(&node, 0, "first");
    link(&node, 1, "second");
    fs::write(root.join("containers/foreign.log"), "").unwrap();
    assert_eq!(
        fs::read_to_string(root.join("containers/web_shop_main-first.log")).unwrap(),
        "first"
    );
    node.volumes.unlink_log(UID, "first").unwrap();
    assert_eq!(names(&root.join(format!("pods/shop_web_{UID}/main"))), ["1.log"]);

    node.pod.metadata.name = "a".repeat(253);
    link(&node, 2, "third");
    node.volumes.tear_down(UID).unwrap();
    assert_eq!(
        [names(&root.join("pods")), names(&root.join("containers"))].concat(),
        ["foreign.log"]
    );
}
