//! Memory pressure: only pods with requests may be scheduled to such a node.

use skep_api::{Pod, QosClass, TaintEffect, Toleration, TolerationOperator};

pub(crate) const MEMORY_PRESSURE: &str = "node.kubernetes.io/memory-pressure";

/// Adds the toleration for memory pressure to pods with memory or CPU requests, as Kubernetes does.
pub(crate) fn tolerate(pod: &mut Pod) {
    if pod.spec.qos_class() == QosClass::BestEffort {
        return;
    }
    let wanted = Toleration {
        key: MEMORY_PRESSURE.to_owned(),
        operator: Some(TolerationOperator::Exists),
        effect: Some(TaintEffect::NoSchedule),
        ..Toleration::default()
    };
    if !pod.spec.tolerations.contains(&wanted) {
        pod.spec.tolerations.push(wanted);
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Taint;
    use skep_test_kit::pod;

    use super::*;

    #[test]
    fn pods_that_request_something_tolerate_that_memory_is_short_and_others_do_not() {
        let taint = Taint {
            key: MEMORY_PRESSURE.to_owned(),
            effect: TaintEffect::NoSchedule,
            ..Taint::default()
        };
        let tolerates = |mut pod: Pod| {
            tolerate(&mut pod);
            tolerate(&mut pod);
            assert!(pod.spec.tolerations.len() <= 1);
            pod.spec.tolerations.iter().any(|one| one.tolerates(&taint))
        };
        assert!(tolerates(pod("burstable").cpu("100m").build()));
        assert!(!tolerates(pod("best-effort").build()));
    }
}
