//! The size that the metrics propose, with stabilization and rate limits out of the way.

use expect_test::expect;
use skep_api::ConditionStatus;
use skep_test_kit::pod;

use super::*;

/// Each word of `pods` is a pod that requests 100: its use (`?` for no sample), and after a colon what is special about it.
fn bench(replicas: i32, metrics: &[Value], pods: &str) -> Bench {
    let rules = json!({ "stabilizationWindowSeconds": 0, "policies": [{ "type": "Pods", "value": 1000, "periodSeconds": 1 }] });
    let mut bench = Bench::new(
        replicas,
        &json!({ "metrics": metrics, "behavior": { "scaleUp": rules, "scaleDown": rules } }),
    );
    for (index, word) in pods.split_whitespace().enumerate() {
        let (uses, special) = word.split_once(':').unwrap_or((word, ""));
        let bare = pod(&format!("web-{index}"))
            .label("app", "web")
            .annotation("uses", uses)
            .node("a");
        let one = if special == "bare" {
            bare
        } else {
            bare.cpu(if special == "large" { "900m" } else { "100m" })
                .memory("100Mi")
        };
        let mut one = match special {
            "pending" => one,
            "failed" => one.failed(1),
            "fresh" => one.ready_since(at(995)),
            "unready" => one.running().condition("Ready", ConditionStatus::False),
            "sidecar" => one.sidecar("proxy", "100m").ready(),
            _ => one.ready(),
        }
        .build();
        one.status.start_time = Some(at(if special == "fresh" { 990 } else { 0 }));
        bench.write(Change::create(one));
    }
    bench
}

#[test]
fn cpu_at_a_target_of_50_percent() {
    for (rule, replicas, pods, wanted) in [
        ("twice the target doubles", 2, "100 100", 4),
        ("half the target halves", 4, "25 25 25 25", 2),
        ("rounds up", 3, "60 60 60", 4),
        ("10% above is tolerated", 2, "55 55", 2),
        ("the percentage is cut off first", 2, "55 56", 2),
        ("12% above is not", 2, "56 56", 3),
        ("totals count, not the mean percentage", 2, "200 300:large", 2),
        ("a sidecar's request counts", 1, "100:sidecar", 1),
        ("failed pods do not count", 2, "100 100 900:failed", 4),
        ("missing pods are idle on the way up", 3, "100 100 ?", 4),
        ("missing pods are at 100% on the way down", 5, "5 5 5 5 ?", 3),
        ("up does not turn into down", 4, "70 ? ? ?", 4),
        ("down does not turn into up", 3, "20 ? ?", 3),
        (
            "pending pods are idle on the way up",
            4,
            "100 100 ?:pending ?:pending",
            4,
        ),
        (
            "pending pods are left out on the way down",
            3,
            "25 25 ?:pending",
            1,
        ),
        ("a start's burst does not count", 2, "50 900:fresh", 2),
        ("nor does a pod that never was ready", 2, "50 900:unready", 2),
        ("surge pods at the target add nothing", 2, "50 50 50 50", 2),
        ("surge pods below the target add nothing", 2, "40 40 40 40", 2),
        ("few busy pods remove nothing", 6, "70 70", 6),
        ("no sample, no change", 3, "? ? ?", 3),
    ] {
        assert_eq!(
            bench(replicas, &[utilization("cpu", 50)], pods).step(),
            wanted,
            "{rule}"
        );
    }
}

#[test]
fn each_type_of_metric() {
    let average = |amount: &str| json!({ "type": "AverageValue", "averageValue": amount });
    let name = json!({ "name": "m" });
    let value = json!({ "type": "Value", "value": "20" });
    let object = |target: &Value| {
        json!({
            "type": "Object", "object": { "metric": name,
            "target": target, "describedObject": { "kind": "Ingress", "name": "web" } },
        })
    };
    let proxy = json!({
        "type": "ContainerResource",
        "containerResource": { "name": "cpu", "container": "proxy", "target": { "type": "Utilization", "averageUtilization": 50 } },
    });
    for (metric, pods, wanted) in [
        (utilization("memory", 50), "100 100:fresh", 4),
        (
            json!({ "type": "Resource", "resource": { "name": "memory", "target": average("40Mi") } }),
            "100:bare 100:bare",
            5,
        ),
        (proxy.clone(), "100:sidecar 100:sidecar", 4),
        (proxy, "100:sidecar 100", 2),
        (
            json!({ "type": "Pods", "pods": { "metric": name, "target": average("10") } }),
            "? ?",
            6,
        ),
        (object(&value), "? ?", 6),
        (object(&value), "? ?:pending", 3),
        (object(&average("7")), "? ?", 9),
        (object(&average("28")), "? ?", 2),
        (queue(), "", 60),
    ] {
        let mut bench = bench(2, std::slice::from_ref(&metric), pods);
        bench.custom = vec![Ok([("web-0", 20.0), ("web-1", 40.0)]
            .map(|(pod, value)| Series {
                pod: Some(pod.to_owned()),
                value,
            })
            .into())];
        assert_eq!(bench.step(), wanted, "{metric} with {pods}: {}", bench.why());
    }
}

#[test]
fn the_largest_metric_wins_and_a_broken_one_only_blocks_scaling_down() {
    for (jobs, pods, wanted, reason) in [
        (answer(7.0), "100 100", 7, "ValidMetricFound"),
        (answer(1.0), "100 100", 4, "ValidMetricFound"),
        (answer(1e300), "100 100", 100, "ValidMetricFound"),
        (Err("refused".to_owned()), "100 100", 4, "ValidMetricFound"),
        (Err("refused".to_owned()), "1 1", 2, "FailedGetExternalMetric"),
        (Ok(Vec::new()), "1 1", 2, "FailedGetExternalMetric"),
    ] {
        let mut bench = bench(2, &[queue(), utilization("cpu", 50)], pods);
        bench.custom = vec![jobs];
        assert_eq!(
            (bench.step(), bench.reason("ScalingActive").as_str()),
            (wanted, reason)
        );
    }
}

#[test]
fn a_container_without_a_request_is_named_once() {
    let mut bench = bench(2, &[utilization("cpu", 50)], "100 100:bare");
    assert_eq!(bench.step(), 2);
    expect!["The size stays as it is: cpu is unknown: missing request for cpu in container main of pod web-1: set resources.requests.cpu, or use an AverageValue target."].assert_eq(&bench.why());
    let revision = bench.state.revision();
    bench.step();
    assert_eq!(bench.state.revision(), revision);
}

#[test]
fn two_autoscalers_of_one_workload_do_nothing() {
    let mut bench = bench(2, &[utilization("cpu", 50)], "100 100");
    let mut second = autoscaler(&json!({}), &json!({})).unwrap();
    second.meta_mut().name = "second".to_owned();
    second.meta_mut().uid = "second".to_owned();
    bench.write(Change::create(second));
    assert_eq!(
        (bench.step(), bench.reason("ScalingActive").as_str()),
        (2, "AmbiguousSelector")
    );
    assert!(bench.why().contains("autoscaler second"));
}

#[test]
fn a_custom_object_is_scaled_as_far_as_its_schema_allows() {
    let size = json!({ "type": "object", "properties": { "size": { "type": "integer", "maximum": 4 } } });
    let version = json!({
        "name": "v1", "served": true, "storage": true,
        "schema": { "openAPIV3Schema": { "type": "object", "properties": { "spec": size, "status": size } } },
        "subresources": { "scale": { "specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size" } },
    });
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": { "name": "caches.example.com" },
        "spec": { "group": "example.com", "scope": "Namespaced", "names": { "kind": "Cache", "plural": "caches" }, "versions": [version] },
    });
    let cache = json!({ "apiVersion": "example.com/v1", "kind": "Cache", "metadata": { "name": "c" }, "spec": { "size": 1 } });
    let target = json!({ "apiVersion": "example.com/v1", "kind": "Cache", "name": "c" });
    let mut bench = Bench::new(1, &json!({ "metrics": [queue()], "scaleTargetRef": target }));
    for document in [definition, cache] {
        let mut object = bench.state.decode(document, Validation::Strict).unwrap().object;
        object.meta_mut().uid = object.key().name;
        bench.write(Change::create(object));
    }
    bench.follow(&[3, 5]);
    assert_eq!(
        (
            bench.autoscaler().status.current_replicas,
            bench.reason("AbleToScale").as_str()
        ),
        (3, "FailedRescale")
    );
}
