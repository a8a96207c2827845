//! Defaults and validation of Deployments: selector, strategy and template.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{IntOrString, Object, Resource};

use super::{accepted, deployment, refused, with};

fn as_deployment(object: &Object) -> &skep_api::Deployment {
    Resource::from_object(object).expect("a deployment")
}

#[test]
fn template_labels_left_out_are_taken_from_the_selector() {
    let document = with(
        deployment(),
        &json!({ "spec": { "template": { "metadata": null } } }),
    );
    let decoded = accepted(document);
    expect!["spec.template.metadata.labels: left out; taken from spec.selector.matchLabels (app=web)"]
        .assert_eq(&decoded.warnings.join("\n"));
    assert_eq!(
        as_deployment(&decoded.object).spec.template.metadata.labels["app"],
        "web"
    );
}

#[test]
fn deployment_needs_a_selector_that_matches() {
    refused(
        with(deployment(), &json!({ "spec": { "selector": null } })),
        &expect![[r#"
            Required spec.selector: is missing; write matchLabels with labels of the template
        "#]],
    );
    let other = json!({ "spec": { "selector": { "matchLabels": { "app": "other" } } } });
    refused(
        with(deployment(), &other),
        &expect![[r#"
        Invalid spec.template.metadata.labels: must match spec.selector (app=other)
    "#]],
    );
}

#[test]
fn rolling_update_defaults_to_a_quarter() {
    let decoded = accepted(deployment());
    let update = as_deployment(&decoded.object)
        .spec
        .strategy
        .rolling_update
        .clone()
        .unwrap();
    assert_eq!(
        (update.max_surge, update.max_unavailable),
        (IntOrString::from("25%"), IntOrString::from("25%"))
    );
}

#[test]
fn strategy_must_be_able_to_move() {
    let rolling = |surge: Value, unavailable: Value| json!({ "spec": { "strategy": { "rollingUpdate": { "maxSurge": surge, "maxUnavailable": unavailable } } } });
    refused(
        with(deployment(), &rolling(json!(0), json!("0%"))),
        &expect![[r#"
        Invalid spec.strategy.rollingUpdate.maxUnavailable: may not be 0 where maxSurge is 0: no pod could ever be replaced
    "#]],
    );
    refused(
        with(deployment(), &rolling(json!("a lot"), json!("120%"))),
        &expect![[r#"
            Invalid spec.strategy.rollingUpdate.maxSurge: `a lot` is neither a number nor a percentage such as 25%
            Invalid spec.strategy.rollingUpdate.maxUnavailable: 120% is more than 100%
        "#]],
    );
    accepted(with(deployment(), &rolling(json!(1), json!(0))));
}

#[test]
fn contradictory_rollout_settings_are_refused() {
    let recreate = json!({ "spec": { "strategy": { "type": "Recreate", "rollingUpdate": {} }, "minReadySeconds": 600 } });
    refused(
        with(deployment(), &recreate),
        &expect![[r#"
        Invalid spec.progressDeadlineSeconds: 600 must be more than minReadySeconds
        Forbidden spec.strategy.rollingUpdate: must be left out where the type is Recreate
    "#]],
    );
}

#[test]
fn template_is_for_pods_that_run_for_ever() {
    let spec = json!({ "restartPolicy": "Never", "activeDeadlineSeconds": 5 });
    refused(
        with(deployment(), &json!({ "spec": { "template": { "spec": spec } } })),
        &expect![[r#"
            NotSupported spec.template.spec.restartPolicy: `Never` is not supported here: pods of a template are restarted Always
            Forbidden spec.template.spec.activeDeadlineSeconds: must be left out of a template
        "#]],
    );
}
