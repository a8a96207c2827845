//! Admission of CustomResourceDefinitions, custom objects and leases.

#![expect(clippy::unwrap_used, reason = "tests")]

use std::sync::Arc;

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{
    FieldError, Kind, Object,
    admit::{self, Decoded, Validation},
    convert,
    custom::{Catalog, Definition, version_priority},
    explain, yaml,
};

type Admitted = Result<Decoded, Vec<FieldError>>;

fn parse(text: &str) -> Value {
    yaml::documents(text).unwrap().remove(0)
}

fn widgets() -> Value {
    parse(include_str!("widgets.yaml"))
}

/// The definition with other fields in the spec.
fn with_fields(properties: &str) -> Value {
    let mut definition = widgets();
    let version = &mut definition["spec"]["versions"][0];
    version["selectableFields"].take();
    version["schema"]["openAPIV3Schema"]["properties"]["spec"] =
        json!({ "type": "object", "properties": parse(properties) });
    definition
}

fn define(definition: Value) -> Admitted {
    admit::decode(definition, Validation::Strict)
}

fn catalog(definition: Value) -> Catalog {
    let mut catalog = Catalog::default();
    catalog.insert(Definition::new(&Arc::new(define(definition).unwrap().object)).unwrap());
    catalog
}

fn widget(spec: &str) -> Value {
    json!({ "apiVersion": "example.com/v1", "kind": "Widget", "metadata": { "name": "a" }, "spec": parse(spec) })
}

fn decode(document: Value) -> Admitted {
    admit::decode_in(&catalog(widgets()), document, None, Validation::Strict)
}

/// The errors, or else the warnings.
fn findings(admitted: Admitted) -> String {
    match admitted {
        Ok(decoded) => decoded
            .warnings
            .iter()
            .map(|warning| format!("warning: {warning}\n"))
            .collect(),
        Err(errors) => errors.iter().map(|error| format!("{error}\n")).collect(),
    }
}

#[test]
fn objects_are_pruned_and_defaulted() {
    let document = widget(
        "{size: 2.0, color: null, code: null, note: null, colour: red, ports: [{name: web}], extra: {a: null}}",
    );
    let decoded = admit::decode_in(&catalog(widgets()), document, None, Validation::Warn).unwrap();
    let stored =
        parse("{size: 2, color: blue, note: null, ports: [{name: web, port: 80}], extra: {a: null}}");
    assert_eq!(decoded.object.to_value()["spec"], stored);
    assert_eq!(
        decoded.warnings,
        ["unknown field \"spec.colour\" is dropped; did you mean `color`?"]
    );
}

#[test]
fn every_broken_constraint_is_named() {
    let spec = "{size: 11, color: green, serial: 9007199254740994, ratio: 0.25, code: LONGER, since: today, note: 3, \
                tags: [a, a], limits: {cpu: 0.5}, source: {}, template: {kind: Pod}, ports: [{name: a}, {name: a}, {}]}";
    expect![[r#"
        spec.code: has 6 characters, should have at most 4
        spec.code: `LONGER` should match `^[a-z]+$`
        spec.color: `green` is not supported: write one of `red`, `blue`
        spec.limits.cpu: is a number, should be a whole number or a string
        spec.note: is a number, should be a string: put it in quotes
        spec.ports[1]: `name="a"` appears more than once
        spec.ports[2].name: is missing
        spec.ratio: 0.25 should be a multiple of 0.1
        spec.serial: 9007199254740994 should be at most 9007199254740993
        spec.since: `today` should be a time such as 2026-01-31T12:00:00Z
        spec.size: 11 should be at most 10
        spec.source: fits no alternative of `oneOf` (url: is missing; path: is missing)
        spec.tags[1]: `"a"` appears more than once
        spec.template.apiVersion: is missing
    "#]]
    .assert_eq(&findings(decode(widget(spec))));
}

#[test]
fn numbers_survive_the_log_and_grpc() {
    let spec = "{size: 1, color: red, serial: 9007199254740993, ratio: 0.3, \
                extra: {low: -9223372036854775807, floats: [0.21291890726713458, 51.248178375505404, 1.0e+300]}}";
    let object = decode(widget(spec)).unwrap().object;
    assert_eq!(
        convert::value_from_struct(convert::to_struct(&object))["spec"],
        parse(spec)
    );
    assert_eq!(
        serde_json::from_str::<Object>(&serde_json::to_string(&object).unwrap()).unwrap(),
        object
    );
}

#[test]
fn a_stricter_schema_applies_only_to_fields_that_change() {
    let live = decode(widget("{size: 9, code: ab}")).unwrap().object;
    let stricter = catalog(with_fields(
        "{size: {type: integer, maximum: 5}, code: {type: string}}",
    ));
    let update = |spec| {
        findings(admit::decode_in(
            &stricter,
            widget(spec),
            Some(&live),
            Validation::Strict,
        ))
    };
    assert_eq!(update("{size: 9, code: cd}"), "");
    assert_eq!(update("{size: 8}"), "spec.size: 8 should be at most 5\n");
}

#[test]
fn versions_show_one_object_by_their_own_schemas() {
    let mut document = widget("{size: 2, shape: round}");
    document["apiVersion"] = "example.com/v1beta1".into();
    let decoded = decode(document.clone()).unwrap();
    let shown = |version| catalog(widgets()).document(&decoded.object, version);
    assert_eq!(shown("v1")["spec"], json!({ "size": 2, "color": "blue" }));
    assert_eq!(shown("v1beta1")["spec"], json!({ "size": 2 }));
    assert_eq!(shown("v1beta1")["apiVersion"], "example.com/v1beta1");
    document["apiVersion"] = "example.com/v2".into();
    expect![[r#"
        warning: spec.shape: is dropped, because the storage version v1 has no such field
        warning: example.com/v1beta1 Widget is deprecated
        apiVersion: Widget is in `example.com/v1`, not in `example.com/v2`: write `apiVersion: example.com/v1`
    "#]]
    .assert_eq(&(findings(Ok(decoded)) + &findings(decode(document))));
}

#[test]
fn stable_and_higher_versions_are_preferred() {
    let mut versions = ["old", "v1alpha2", "v1", "v3beta1", "v12", "v3beta10"];
    versions.sort_by_key(|name| version_priority(name));
    assert_eq!(versions, ["v12", "v1", "v3beta10", "v3beta1", "v1alpha2", "old"]);
}

#[test]
fn a_custom_kind_may_have_the_name_of_a_built_in_one() {
    let mut definition = widgets();
    definition["metadata"]["name"] = "services.example.com".into();
    definition["spec"]["names"] = json!({ "kind": "Service", "plural": "services" });
    let catalog = catalog(definition);
    let custom = catalog.resource("example.com", "v1beta1", "services").unwrap();
    assert_eq!(catalog.find("services"), Some(Kind::Service));
    assert_eq!(catalog.find(&custom.alias()), Some(custom));
    assert_eq!(serde_json::from_value::<Kind>(json!(custom)).unwrap(), custom);
}

#[test]
fn a_schema_has_to_be_structural() {
    let definition = with_fields(
        "{a: {}, b: {type: array}, c: {type: int}, d: {type: object, $ref: x}, e: {type: string, default: 1}, \
         f: {type: string, maxLenght: 3}, g: string, h: {type: object, required: true}}",
    );
    let prefix = "spec.versions[0].schema.openAPIV3Schema.properties[spec].";
    expect![[r#"
        properties[f].maxLenght: is not a known field; did you mean `maxLength`?
        properties[a].type: is missing; write one of object, array, string, integer, number, boolean
        properties[b].items: is missing; a list needs the schema of its items
        properties[c].type: `int` is not supported: write one of object, array, string, integer, number, boolean
        properties[d].$ref: is not allowed in a structural schema: write the fields out under `properties`
        properties[e].default: is a number, should be a string: put it in quotes
        properties[g]: is a string, should be a schema such as `{type: string}`
        properties[h].required: is a boolean, should be a list
    "#]].assert_eq(&findings(define(definition)).replace(prefix, ""));
}

#[test]
fn names_scope_and_versions_are_checked() {
    let mut definition = widgets();
    let spec = &mut definition["spec"];
    spec["group"] = "shop".into();
    spec["scope"].take();
    spec["versions"][1] = parse("{name: v1, storage: true, selectableFields: [{jsonPath: .spec}]}");
    expect![[r#"
        metadata.name: must be the plural and the group: write `widgets.shop`
        spec.group: `shop` should be a domain with a dot, such as example.com
        spec.scope: is missing; write `Namespaced` or `Cluster`
        spec.versions: exactly one version must have `storage: true`, not 2
        spec.versions[1].name: `v1` appears more than once
        spec.versions[1].schema.openAPIV3Schema: is missing; `{type: object, x-kubernetes-preserve-unknown-fields: true}` accepts any fields
        spec.versions[1].selectableFields[0].jsonPath: `.spec` should name a string, integer or boolean of the schema, as in `.spec.color`
    "#]].assert_eq(&findings(define(definition)));
}

#[test]
fn rules_that_are_not_enforced_get_a_warning() {
    let definition = with_fields(
        r"{a: {type: string, pattern: '\pL', x-kubernetes-validations: [{rule: self == oldSelf}]}}",
    );
    expect![[r#"
        warning: widgets.example.com: skep does not check patterns that it cannot compile (1 here), such as `\pL`: Unicode character classes are not supported
    "#]].assert_eq(&findings(define(definition)));
}

#[test]
fn nesting_depth_is_bounded() {
    let mut deep = widget("{size: 1}");
    deep["spec"]["extra"] = (0..50).fold(json!(1), |inner, _| json!({ "a": inner }));
    assert_eq!(
        findings(decode(deep)),
        "spec: is nested more than 50 levels deep\n"
    );
}

#[test]
fn growth_by_defaults_is_bounded() {
    let items = json!({ "type": "string", "default": "x".repeat(100_000) });
    let growing = catalog(with_fields(
        &json!({ "list": { "type": "array", "items": items } }).to_string(),
    ));
    let document = widget(&json!({ "list": vec![Value::Null; 1000] }).to_string());
    let refused = findings(admit::decode_in(&growing, document, None, Validation::Strict));
    assert_eq!(refused, "is 1.53 MiB long, 1.50 MiB are allowed for one object\n");
}

#[test]
fn explain_reads_the_definition() {
    let explained = explain::explain_in(&catalog(widgets()), "widgets.example.com.spec.size", false);
    expect![[r#"
        GROUP:      example.com
        KIND:       Widget
        VERSION:    v1

        FIELD: size <integer>

        DESCRIPTION:
            The number of copies.
    "#]]
    .assert_eq(&explained.unwrap());
}

#[test]
fn the_times_of_a_lease_have_six_digits() {
    let lease = parse(
        "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: a}, \
         spec: {acquireTime: '2026-01-31T12:00:00Z', renewTime: '2026-01-31T12:00:00.123456789Z'}}",
    );
    let object = admit::decode(lease, Validation::Strict).unwrap().object;
    let times =
        json!({ "acquireTime": "2026-01-31T12:00:00.000000Z", "renewTime": "2026-01-31T12:00:00.123456Z" });
    assert_eq!(object.to_value()["spec"], times);
    assert_eq!(Object::from_value(object.to_value()).unwrap(), object);
}
