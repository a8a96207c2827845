//! Admission and updates of stateful sets and daemon sets.

use expect_test::{Expect, expect};
use serde_json::{Value, json};
use skep_api::{
    IntOrString, Object,
    admit::{Decoded, Validation, decode},
    validate,
};

fn set(kind: &str, name: &str, spec: Value) -> Value {
    let mut document = json!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": name },
        "spec": {
            "selector": { "matchLabels": { "app": "web" } },
            "template": { "spec": { "containers": [{ "name": "web", "image": "web:v1" }] } },
        },
    });
    if let Value::Object(fields) = spec {
        for (name, value) in fields {
            document["spec"][name] = value;
        }
    }
    document
}

fn accepted(document: Value) -> Decoded {
    decode(document, Validation::Strict).unwrap_or_else(|errors| panic!("refused: {errors:#?}"))
}

fn refused(document: Value, expected: &Expect) {
    let errors = decode(document, Validation::Strict).expect_err("it should be refused");
    let lines = errors.iter().map(|error| format!("{} {error}\n", error.reason));
    expected.assert_eq(&lines.collect::<String>());
}

fn immutable(old: Value, new: Value) -> Vec<String> {
    let errors = validate::update(&accepted(old).object, &accepted(new).object);
    errors.into_iter().map(|error| error.field).collect()
}

#[test]
fn stateful_set_rolls_out_one_by_one_where_nothing_is_stated() {
    let decoded = accepted(set("StatefulSet", "web", json!({ "serviceName": "web" })));
    let Object::StatefulSet(web) = decoded.object else {
        panic!("it is another kind")
    };
    let update = web.spec.update_strategy.rolling_update.unwrap();
    assert_eq!(
        (
            update.partition,
            update.max_unavailable.unwrap_or(IntOrString::Int(1))
        ),
        (0, IntOrString::Int(1))
    );
    assert_eq!((web.spec.replicas, web.spec.revision_history_limit), (1, 10));
}

#[test]
fn stateful_set_is_called_so_that_its_pods_can_have_host_names() {
    refused(
        set("StatefulSet", "web.v1", json!({ "serviceName": "Web" })),
        &expect![[r#"
            Invalid metadata.name: `web.v1` may have no dots, as its pods' host names begin with it
            Invalid spec.serviceName: `Web` must consist of lower-case letters, digits and `-`, and start and end with a letter or digit
        "#]],
    );
    let long = decode(set("StatefulSet", &"w".repeat(53), json!({})), Validation::Strict);
    let reported = long.unwrap().warnings;
    assert!(reported[1].starts_with("metadata.name: "), "{reported:?}");
}

#[test]
fn stateful_set_must_be_able_to_roll_out() {
    let strategy = json!({ "rollingUpdate": { "maxUnavailable": "0%", "partition": -1 } });
    let spec = json!({ "updateStrategy": strategy, "ordinals": { "start": -1 } });
    refused(
        set("StatefulSet", "web", spec),
        &expect![[r#"
        Invalid spec.ordinals.start: -1 is below 0
        Invalid spec.updateStrategy.rollingUpdate.partition: -1 is below 0
        Invalid spec.updateStrategy.rollingUpdate.maxUnavailable: must be more than 0: no pod could ever be replaced
    "#]],
    );
    let strategy = json!({ "type": "OnDelete", "rollingUpdate": {} });
    refused(
        set("StatefulSet", "web", json!({ "updateStrategy": strategy })),
        &expect![[r#"
            Forbidden spec.updateStrategy.rollingUpdate: must be left out where the type is OnDelete
        "#]],
    );
}

#[test]
fn claim_templates_are_checked_like_claims() {
    let claims = json!({
        "volumeClaimTemplates": [{ "metadata": { "name": "data" } }],
        "persistentVolumeClaimRetentionPolicy": { "whenDeleted": "Delete" },
    });
    refused(
        set("StatefulSet", "web", claims),
        &expect![[r#"
            Required spec.volumeClaimTemplates[0].spec.accessModes: is missing; write for example [ReadWriteOnce]
            Required spec.volumeClaimTemplates[0].spec.resources.requests[storage]: is missing; write for example 10Gi
        "#]],
    );
}

#[test]
fn daemon_set_replaces_a_pod_either_before_or_after_the_new_one_is_ready() {
    let bounds = |update: Value| {
        let spec = json!({ "updateStrategy": { "rollingUpdate": update } });
        let Object::DaemonSet(agents) = accepted(set("DaemonSet", "agents", spec)).object else {
            panic!("it is another kind")
        };
        let update = agents.spec.update_strategy.rolling_update.unwrap();
        [update.max_unavailable, update.max_surge].map(|bound| bound.unwrap().to_string())
    };
    assert_eq!(bounds(json!({})), ["1", "0"]);
    assert_eq!(bounds(json!({ "maxSurge": "10%" })), ["0", "10%"]);
    for update in [
        json!({ "maxSurge": 1, "maxUnavailable": 1 }),
        json!({ "maxUnavailable": 0 }),
    ] {
        let spec = json!({ "updateStrategy": { "rollingUpdate": update } });
        let errors = decode(set("DaemonSet", "agents", spec), Validation::Strict).unwrap_err();
        assert_eq!(errors.len(), 1, "{errors:?}");
    }
}

#[test]
fn surge_and_host_ports_are_warned_of() {
    let mut document = set(
        "DaemonSet",
        "agents",
        json!({ "updateStrategy": { "rollingUpdate": { "maxSurge": 1 } } }),
    );
    document["spec"]["template"]["spec"]["containers"][0]["ports"] =
        json!([{ "containerPort": 80, "hostPort": 80 }]);
    let warnings = accepted(document).warnings;
    assert!(
        warnings
            .iter()
            .any(|warning| warning.contains("the same host port")),
        "{warnings:?}"
    );
}

#[test]
fn selectors_and_the_service_of_a_set_stay() {
    let other = json!({ "matchLabels": { "app": "web", "tier": "front" } });
    let labels = json!({ "app": "web", "tier": "front" });
    let with = |kind, spec| {
        let mut document = set(kind, "web", spec);
        document["spec"]["template"]["metadata"] = json!({ "labels": labels });
        document
    };
    assert_eq!(
        immutable(
            with("StatefulSet", json!({ "serviceName": "web" })),
            with(
                "StatefulSet",
                json!({ "serviceName": "api", "selector": other, "replicas": 3 })
            ),
        ),
        ["spec.selector", "spec.serviceName"]
    );
    assert_eq!(
        immutable(
            with("DaemonSet", json!({})),
            with("DaemonSet", json!({ "selector": other })),
        ),
        ["spec.selector"]
    );
}
