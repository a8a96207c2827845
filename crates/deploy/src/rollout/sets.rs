//! The progress of rollouts of stateful sets and daemon sets, in kubectl's words.

use anyhow::bail;
use skep_api::{
    DaemonSet, StatefulSet,
    health::{Pending, Progress, Rule},
};

use super::Stage;

const BY_HAND: &str = "rollout status is only available for RollingUpdate strategy type";

pub(super) fn stateful_set(set: &StatefulSet) -> anyhow::Result<Stage> {
    let progress = Progress::of_stateful_set(set);
    if progress.is_on_delete {
        bail!(BY_HAND);
    }
    let Progress {
        desired,
        partition,
        updated,
        available,
        ..
    } = progress;
    Ok(match progress.pending(Rule::Kubectl) {
        Some(Pending::Observation) => {
            Stage::Waiting("Waiting for statefulset spec update to be observed...".to_owned())
        }
        Some(Pending::Availability) => {
            Stage::Waiting(format!("Waiting for {} pods to be ready...", desired - available))
        }
        Some(_) if partition > 0 => Stage::Waiting(format!(
            "Waiting for partitioned roll out to finish: {updated} out of {} new pods have been updated...",
            desired - partition
        )),
        Some(_) => Stage::Waiting(format!(
            "waiting for statefulset rolling update to complete {updated} pods at revision {}...",
            set.status.update_revision
        )),
        None if partition > 0 => Stage::Finished(format!(
            "partitioned roll out complete: {updated} new pods have been updated..."
        )),
        None => Stage::Finished(format!(
            "statefulset rolling update complete {updated} pods at revision {}...",
            set.status.current_revision
        )),
    })
}

pub(super) fn daemon_set(set: &DaemonSet) -> anyhow::Result<Stage> {
    let name = &set.metadata.name;
    let progress = Progress::of_daemon_set(set);
    if progress.is_on_delete {
        bail!(BY_HAND);
    }
    let Progress {
        desired,
        updated,
        available,
        ..
    } = progress;
    let rest = match progress.pending(Rule::Kubectl) {
        Some(Pending::Observation) => {
            return Ok(Stage::Waiting(
                "Waiting for daemon set spec update to be observed...".to_owned(),
            ));
        }
        Some(Pending::Availability) => format!("{available} of {desired} updated pods are available..."),
        Some(_) => format!("{updated} out of {desired} new pods have been updated..."),
        None => {
            return Ok(Stage::Finished(format!(
                "daemon set \"{name}\" successfully rolled out"
            )));
        }
    };
    Ok(Stage::Waiting(format!(
        "Waiting for daemon set \"{name}\" rollout to finish: {rest}"
    )))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use skep_test_kit::{daemon_set as daemons, stateful_set as stateful};

    use super::*;

    fn stage_text(seen: anyhow::Result<Stage>) -> String {
        match seen {
            Ok(Stage::Waiting(text)) => format!("… {text}"),
            Ok(Stage::Finished(text)) => format!("✓ {text}"),
            Err(error) => format!("✗ {error}"),
        }
    }

    #[test]
    fn each_stage_of_a_stateful_set_has_kubectls_words() {
        let seen = |partition: i32, generation, available, updated, current: &str| {
            let mut web = stateful("web", 3).rolling(partition, 1).build();
            let status = &mut web.status;
            (status.observed_generation, status.available_replicas) = (generation, available);
            status.updated_replicas = updated;
            (status.current_revision, status.update_revision) = (current.to_owned(), "web-2".to_owned());
            stage_text(stateful_set(&web)) + "\n"
        };
        let stages = [
            seen(0, 0, 3, 3, "web-1"),
            seen(0, 1, 2, 0, "web-1"),
            seen(0, 1, 3, 1, "web-1"),
            seen(0, 1, 3, 3, "web-2"),
            seen(1, 1, 3, 1, "web-1"),
            seen(1, 1, 3, 2, "web-1"),
            stage_text(stateful_set(&stateful("web", 1).on_delete().build())),
        ];
        expect![[r"
            … Waiting for statefulset spec update to be observed...
            … Waiting for 1 pods to be ready...
            … waiting for statefulset rolling update to complete 1 pods at revision web-2...
            ✓ statefulset rolling update complete 3 pods at revision web-2...
            … Waiting for partitioned roll out to finish: 1 out of 2 new pods have been updated...
            ✓ partitioned roll out complete: 2 new pods have been updated...
            ✗ rollout status is only available for RollingUpdate strategy type"]]
        .assert_eq(&stages.concat());
    }

    #[test]
    fn each_stage_of_a_daemon_set_has_kubectls_words() {
        let seen = |generation, updated, available| {
            let mut log = daemons("log").build();
            let status = &mut log.status;
            (status.observed_generation, status.desired_number_scheduled) = (generation, 3);
            (status.updated_number_scheduled, status.number_available) = (updated, available);
            stage_text(daemon_set(&log)) + "\n"
        };
        expect![[r#"
            … Waiting for daemon set spec update to be observed...
            … Waiting for daemon set "log" rollout to finish: 1 out of 3 new pods have been updated...
            … Waiting for daemon set "log" rollout to finish: 2 of 3 updated pods are available...
            ✓ daemon set "log" successfully rolled out
        "#]]
        .assert_eq(&[seen(0, 3, 3), seen(1, 1, 3), seen(1, 3, 2), seen(1, 3, 3)].concat());
    }
}
