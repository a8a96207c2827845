//! The ConfigMaps and Secrets of a source.

use serde_json::json;
use skep_api::{ApplicationSource, FromValue, Object, yaml};
use skep_deploy_pull_plan::PullSpec;

/// With a ConfigMap and a Secret that are both called `site`.
fn resolved(source: &str) -> Result<PullSpec, String> {
    let objects = [
        json!({ "apiVersion": "v1", "kind": "ConfigMap", "data": { "A": "map", "B": "map", "C": "map" } }),
        json!({ "apiVersion": "v1", "kind": "Secret", "data": { "B": "aHVzaA==" } }),
    ];
    let objects = objects.map(|object| Object::from_value(object).expect("an object"));
    let mut spec = PullSpec {
        namespace: "shop".to_owned(),
        source: ApplicationSource::from_value(yaml::documents(source).expect("YAML").remove(0))
            .expect("a source"),
        ..PullSpec::default()
    };
    spec.resolve(&|kind, name| {
        objects
            .iter()
            .find(|object| object.kind() == kind && name == "site")
    })
    .map_err(|error| error.to_string())?;
    Ok(spec)
}

#[test]
fn later_variables_win_and_only_those_of_secrets_are_hidden() {
    let spec = resolved("substitute: {C: own}\nsubstituteFrom: [{name: site}, {kind: Secret, name: site}, {name: other, optional: true}]").unwrap();
    assert_eq!(
        Vec::from_iter(spec.variables.into_values()),
        ["map", "hush", "own"]
    );
    assert_eq!(spec.secret_texts, ["hush"]);
}

#[test]
fn optional_values_keep_their_position() {
    let spec =
        resolved("helm: {valuesFrom: [{name: other, optional: true}, {name: site, valuesKey: A}]}").unwrap();
    assert_eq!(spec.values_from, [None, Some("map".to_owned())]);
}

#[test]
fn a_missing_object_or_key_is_named() {
    for (source, expected) in [
        (
            "substituteFrom: [{name: other}]",
            "substituteFrom: there is no ConfigMap other in shop",
        ),
        (
            "helm: {valuesFrom: [{name: site}]}",
            "the ConfigMap site has no key values.yaml",
        ),
        ("decryptionSecretName: site", "no key that ends in .agekey"),
        (
            "chart: {secretName: other}",
            "chart.secretName: there is no Secret other",
        ),
    ] {
        let error = resolved(source).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_snapshot_needs_no_login() {
    assert!(resolved("snapshot: packed\nsecretName: other").is_ok());
}

#[test]
fn only_a_chart_that_stands_alone_gets_the_login_of_the_source() {
    let keys = |tree: &str| {
        resolved(&format!("secretName: site\nchart: {{name: a}}\n{tree}"))
            .unwrap()
            .chart_credentials
            .len()
    };
    assert_eq!(["", "oci: values"].map(keys), [1, 0]);
}
