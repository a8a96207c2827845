//! The sources of applications.

use serde_json::{Value, json};
use skep_api::{
    Kind,
    admit::Validation,
    merge::{strategic, three_way},
    yaml,
};

use super::{accepted, lines};

const GIT: &str = "git: {url: 'https://git.example.com/site'}";
const CHART: &str = "chart: {repository: 'oci://charts.example.com/team', name: shop}";

fn application(source: &str) -> Value {
    let source = source.replace("GIT", GIT).replace("CHART", CHART);
    let source =
        yaml::documents(&format!("source: {{serviceAccountName: deployer, {source}}}")).expect("YAML");
    json!({ "apiVersion": "skep.io/v1", "kind": "Application", "metadata": { "name": "shop" }, "spec": source[0] })
}

#[test]
fn a_chart_stands_alone_or_beside_its_values() {
    for source in ["CHART", "CHART, GIT, valuesFiles: [shop.yaml]"] {
        assert_eq!(lines(application(source), Validation::Strict), "");
    }
}

#[test]
fn a_setting_that_is_malformed_or_without_effect_is_named() {
    for (source, field) in [
        ("CHART, folder: /media", "source"),
        ("CHART, valuesFiles: [shop.yaml]", "valuesFiles"),
        ("CHART, GIT, path: shop", "path"),
        ("CHART, type: Compose", "type"),
        ("CHART, helm: {releaseName: --debug}", "helm.releaseName"),
        ("CHART, helm: {values: text}", "helm.values"),
        (
            "CHART, helm: {valuesFrom: [{kind: Secret}]}",
            "valuesFrom[0].name",
        ),
        (
            "chart: {repository: 'file:///charts', name: shop}",
            "chart.repository",
        ),
        (
            "chart: {repository: 'https://me:pw@h', name: shop}",
            "chart.repository",
        ),
        ("chart: {repository: 'https://h', name: ../shop}", "chart.name"),
        (
            "chart: {repository: 'https://h', name: shop, digest: abc}",
            "chart.digest",
        ),
        ("git: {url: 'https://h/r', commit: abc1234}", "git.commit"),
        ("GIT, kustomize: {resources: [/etc]}", "kustomize.resources"),
        ("GIT, substitute: {a-b: c}", "substitute[a-b]"),
        ("GIT, dependsOn: [{name: data/db}]", "dependsOn[0].name"),
        ("folder: /media, helm: {skipCrds: true}", "helm"),
    ] {
        let errors = lines(application(source), Validation::Strict);
        assert!(errors.contains(&format!("{field}:")), "{source}: {errors}");
    }
}

/// Helm takes `null` for the removal of a chart's default.
#[test]
fn values_keep_their_nulls_through_apply() {
    let live = application("CHART, helm: {values: {limits: {cpu: 1}, old: 1}}");
    let wanted = application("CHART, helm: {values: {limits: {cpu: null}}}");
    for live in [live, application("CHART")] {
        for merged in [
            three_way(Some(&live), &live, &wanted, Kind::Application),
            strategic(&live, &wanted, Kind::Application).unwrap(),
        ] {
            let stored = accepted(merged).object.to_value();
            assert_eq!(stored["spec"]["source"], wanted["spec"]["source"]);
        }
    }
}
