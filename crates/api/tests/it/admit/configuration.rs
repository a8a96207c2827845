//! Defaults and validation of Secrets and ConfigMaps.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::Object;

use super::{accepted, refused, with};

fn secret(fields: &Value) -> Value {
    with(
        json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "s" } }),
        fields,
    )
}

#[test]
fn string_data_of_a_secret_overrides_its_data() {
    let decoded = accepted(secret(
        &json!({ "stringData": { "password": "hunter2" }, "data": { "password": "eA==" } }),
    ));
    let Object::Secret(stored) = decoded.object else {
        panic!("not a secret")
    };
    assert_eq!(
        (stored.data["password"].as_str(), stored.r#type.as_str()),
        ("aHVudGVyMg==", "Opaque")
    );
    assert!(stored.string_data.is_empty());
}

#[test]
fn secrets_are_sound() {
    refused(
        secret(&json!({ "data": { "a": "%%", "..": "", "b/c": "" } })),
        &expect![[r#"
            Invalid data: `..` must not be `.` or start with `..`
            WrongType data[a]: is not base64; write plain text in stringData (secrets) or data (config maps)
            Invalid data: `b/c` must consist of letters, digits, `-`, `_` and `.`
        "#]],
    );
    refused(
        secret(
            &json!({ "type": "kubernetes.io/dockerconfigjson", "stringData": { ".dockerconfigjson": "[]" } }),
        ),
        &expect![[r#"
            Invalid data[.dockerconfigjson]: is not a docker config: it must be JSON with a field `auths`
        "#]],
    );
    refused(
        secret(&json!({ "type": "kubernetes.io/tls", "stringData": { "tls.crt": "x" } })),
        &expect![[r#"
            Required data[tls.key]: is missing; secrets of type kubernetes.io/tls need it
        "#]],
    );
    refused(
        secret(&json!({ "stringData": { "big": "x".repeat((1 << 20) + 1) } })),
        &expect![[r#"
            TooLong data: is 1048577 bytes long in total, 1048576 are allowed
        "#]],
    );
}

#[test]
fn config_maps_are_sound() {
    let document = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "c" },
        "data": { "a": "x", "n": 5 }, "binaryData": { "a": "eA==" } });
    refused(
        document.clone(),
        &expect![[r#"
        WrongType data[n]: is a number, should be a string: put it in quotes
    "#]],
    );
    refused(
        with(document, &json!({ "data": { "n": "5" } })),
        &expect![[r#"
        Duplicate binaryData[a]: `a` appears more than once
    "#]],
    );
}
