//! Links to logs.

use std::{fs, path::Path};

use serde_json::json;

use super::{Node, UID};
use crate::volumes::log_links::Log;

fn names(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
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

#[test]
fn a_link_is_not_made_before_its_target() {
    let node = Node::with(json!({ "emptyDir": {} }));
    let root = node.data.path().join("log");
    fs::create_dir_all(root.join("containers")).unwrap();
    fs::write(root.join("pods"), "no directory").unwrap();
    let log = Log {
        container: "main".to_owned(),
        attempt: 0,
        id: "first".to_owned(),
        file: node.data.path().join("first"),
    };
    node.volumes.link_log(&root, &node.pod, &log).unwrap_err();
    assert_eq!(fs::read_dir(root.join("containers")).unwrap().count(), 0);
}
