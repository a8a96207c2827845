//! Decides which pods of a node are evicted, ignored, or need a flag.

use skep_admission_pod_security::is_added_tmp;
use skep_api::Pod;

use super::Options;

/// The decision about a node's pods.
#[derive(Debug, Default)]
pub(super) struct Choice {
    /// Pods to evict.
    pub(super) pods: Vec<Pod>,
    /// Reasons why the node cannot be drained, with the flag that would help.
    pub(super) refused: Vec<String>,
    /// Warnings for the user.
    pub(super) warnings: Vec<String>,
}

/// Classifies the pods of a node as kubectl does.
pub(super) fn choose(pods: Vec<Pod>, options: &Options) -> Choice {
    let mut choice = Choice::default();
    let mut daemons = Vec::new();
    let mut alone = Vec::new();
    let mut data = Vec::new();
    for pod in pods {
        let name = format!("{}/{}", pod.metadata.namespace, pod.metadata.name);
        if pod.is_terminal() || pod.metadata.is_deleting() {
            choice.pods.push(pod);
            continue;
        }
        if pod.is_daemon() {
            daemons.push(name);
            continue;
        }
        if pod.metadata.controller().is_none() {
            alone.push(name.clone());
        }
        if pod
            .spec
            .volumes
            .iter()
            .any(|volume| volume.empty_dir.is_some() && !is_added_tmp(volume))
        {
            data.push(name);
        }
        choice.pods.push(pod);
    }
    for (names, what, flag, allowed) in [
        (
            daemons,
            "pods of daemon sets, which would come back",
            "--ignore-daemonsets",
            options.ignore_daemonsets,
        ),
        (alone, "pods that nobody makes again", "--force", options.force),
        (
            data,
            "pods whose emptyDir data would be lost",
            "--delete-emptydir-data",
            options.delete_emptydir_data,
        ),
    ] {
        if names.is_empty() {
            continue;
        }
        let names = names.join(", ");
        if allowed {
            let done = if flag == "--ignore-daemonsets" {
                "ignoring"
            } else {
                "evicting"
            };
            choice.warnings.push(format!("{done} {what}: {names}"));
        } else {
            choice
                .refused
                .push(format!("there are {what} (use {flag} to go on): {names}"));
        }
    }
    choice
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_api::OwnerReference;

    use super::*;

    fn pod(name: &str, owner: Option<&str>, empty_dir: bool) -> Pod {
        let mut pod = Pod::default();
        pod.metadata.name = name.to_owned();
        pod.metadata.namespace = "default".to_owned();
        pod.metadata
            .owner_references
            .extend(owner.map(|kind| OwnerReference {
                kind: kind.to_owned(),
                controller: Some(true),
                ..OwnerReference::default()
            }));
        if empty_dir {
            let volume = serde_json::json!({ "name": "data", "emptyDir": {} });
            pod.spec.volumes.push(serde_json::from_value(volume).unwrap());
        }
        pod
    }

    fn summary(options: &Options) -> String {
        let pods = vec![
            pod("web", Some("ReplicaSet"), false),
            pod("cache", Some("ReplicaSet"), true),
            pod("log", Some("DaemonSet"), false),
            pod("own", None, false),
        ];
        let choice = choose(pods, options);
        let names: Vec<_> = choice.pods.iter().map(|pod| pod.metadata.name.as_str()).collect();
        format!(
            "{}\n{}\n{}",
            names.join(" "),
            choice.refused.join("\n"),
            choice.warnings.join("\n")
        )
    }

    #[test]
    fn a_loss_needs_an_explicit_flag() {
        expect![[r#"
            web cache own
            there are pods of daemon sets, which would come back (use --ignore-daemonsets to go on): default/log
            there are pods that nobody makes again (use --force to go on): default/own
            there are pods whose emptyDir data would be lost (use --delete-emptydir-data to go on): default/cache
        "#]]
        .assert_eq(&summary(&Options::default()));
        expect![[r#"
            web cache own

            ignoring pods of daemon sets, which would come back: default/log
            evicting pods that nobody makes again: default/own
            evicting pods whose emptyDir data would be lost: default/cache"#]]
        .assert_eq(&summary(&Options {
            force: true,
            ignore_daemonsets: true,
            delete_emptydir_data: true,
            ..Options::default()
        }));
    }

    #[test]
    fn ended_and_terminating_pods_need_no_flag() {
        let daemons = skep_test_kit::daemon_set("log").build();
        let pods = vec![
            skep_test_kit::pod("done").succeeded().build(),
            skep_test_kit::pod("log").owned_by(&daemons).failed(1).build(),
            skep_test_kit::pod("leaving")
                .deleting(skep_test_kit::start())
                .build(),
        ];
        let choice = choose(pods.clone(), &Options::default());
        assert_eq!(choice.pods, pods);
        assert!(choice.refused.is_empty() && choice.warnings.is_empty());
    }
}
