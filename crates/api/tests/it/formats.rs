//! Compatibility of stored data: kinds, fields and values of released formats stay, and newer ones are listed in `SINCE`.

use std::{collections::BTreeSet, env, fs, path::Path};

use serde_json::json;
use skep_api::{Object, format};

/// The released formats, with their differences from the one before in `formats/N.txt`: a line adds a member, or removes it after `- `.
const RELEASED: [u32; 22] = [
    1, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23,
];

/// The program's version when each format came. Members and upgrades distinguish programs by it.
const VERSIONS: [(u32, &str); 18] = [
    (6, "0.1.0"),
    (7, "0.2.0"),
    (8, "0.3.0"),
    (9, "0.4.0"),
    (10, "0.7.0"),
    (11, "0.8.0"),
    (12, "0.11.0"),
    (13, "0.12.0"),
    (14, "0.13.0"),
    (15, "0.14.0"),
    (16, "0.15.0"),
    (17, "0.16.0"),
    (18, "0.17.0"),
    (19, "0.18.0"),
    (20, "0.19.0"),
    (21, "0.20.0"),
    (22, "0.21.0"),
    (23, "1.1.0"),
];

/// True for the members whose type has changed to one that holds all their valid values: the data of revisions in format 7,
/// the conversion webhook of definitions in 8, and their conditions in 9.
fn is_widened(member: &str) -> bool {
    let prefixes = [
        "ControllerRevision.data ",
        "ControllerRevisionData.",
        "ControllerRevisionSpec.",
        "CustomResourceConversion.webhook ",
        "CustomResourceDefinitionCondition.",
        "CustomResourceDefinitionStatus.conditions ",
        "WebhookConversion.",
    ];
    prefixes.iter().any(|prefix| member.starts_with(prefix))
}

#[test]
fn a_new_format_raises_the_version() {
    let numbers =
        |version: &str| -> Vec<u32> { version.split('.').map(|part| part.parse().unwrap()).collect() };
    let (newest, version) = VERSIONS[VERSIONS.len() - 1];
    assert_eq!(
        newest,
        format::NEWEST,
        "raise the version, and add it to VERSIONS"
    );
    assert!(VERSIONS.is_sorted_by(|(_, a), (_, b)| numbers(a) < numbers(b)));
    assert!(numbers(env!("CARGO_PKG_VERSION")) >= numbers(version));
}

#[test]
fn older_formats_take_only_the_template_of_a_revision() {
    let revision = |data| {
        Object::from_value(json!({ "apiVersion": "apps/v1", "kind": "ControllerRevision", "data": data }))
            .unwrap()
    };
    let foreign = revision(json!({ "size": 3, "none": null }));
    assert_eq!(foreign.to_value()["data"], json!({ "size": 3, "none": null }));
    assert_eq!(format::fitted(foreign.clone(), 7), Ok(foreign.clone()));
    assert_eq!(
        format::requested_beyond(&foreign, 6).map(|newer| newer.since),
        Some(7)
    );

    let spec = json!({ "containers": [{ "name": "a", "image": "a" }] });
    let exported = revision(json!({ "spec": { "template": { "$patch": "replace", "spec": spec } } }));
    assert_eq!(format::requested_beyond(&exported, 6), None);
    let fitted = format::fitted(exported, 6).unwrap().to_value();
    let template = &fitted["data"]["spec"]["template"];
    assert!(template["$patch"].is_null() && template["spec"]["containers"][0]["image"] == "a");
}

#[test]
fn older_formats_get_no_conditions_of_a_definition() {
    let status = json!({ "conditions": [{ "type": "Checked", "status": "" }] });
    let document = json!({ "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "status": status });
    let object = Object::from_value(document).unwrap();
    let conditions =
        |format| format::fitted(object.clone(), format).unwrap().to_value()["status"]["conditions"].take();
    assert_eq!(conditions(9), status["conditions"]);
    assert!(conditions(8).is_null());
}

#[test]
fn a_released_format_never_changes() {
    let mut released = BTreeSet::new();
    for format in RELEASED {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/formats/{format}.txt"));
        let now = format::members(format);
        if format == format::NEWEST && env::var_os("UPDATE_FORMATS").is_some() {
            let lines: String = now
                .difference(&released)
                .map(|member| format!("{member}\n"))
                .collect();
            fs::write(&path, lines).expect("the directory takes files");
        }
        for line in fs::read_to_string(&path).expect("a list").lines() {
            let has_changed = match line.strip_prefix("- ") {
                Some(member) => released.remove(member),
                None => released.insert(line.to_owned()),
            };
            assert!(has_changed, "format {format}: `{line}` is no difference");
        }
        let new: Vec<_> = now.difference(&released).filter(|one| !is_widened(one)).collect();
        assert!(
            new.is_empty(),
            "format {format} is released and does not have {new:#?}\n\
             Give a kind `.since(N)` in crates/api/src/kinds/table.rs. Add the rest to SINCE in crates/api/src/format/since.rs: a field as \"Type.field\", a word as \"Type.field=word\"."
        );
        let gone: Vec<_> = released.difference(&now).filter(|one| !is_widened(one)).collect();
        assert!(
            gone.is_empty(),
            "clusters have stored these, and they have to stay as they are: {gone:#?}"
        );
    }
}

#[test]
fn values_that_format_4_ignored_are_left_out_and_not_refused() {
    let pod =
        |spec| Object::from_value(json!({ "apiVersion": "v1", "kind": "Pod", "spec": spec })).expect("a pod");
    let exported = pod(json!({ "serviceAccountName": "default", "automountServiceAccountToken": false }));
    assert_eq!(format::requested_beyond(&exported, 4), None);
    assert_eq!(format::fitted(exported, 4), Ok(pod(json!({}))));
    assert!(format::requested_beyond(&pod(json!({ "serviceAccountName": "reader" })), 4).is_some());
}
