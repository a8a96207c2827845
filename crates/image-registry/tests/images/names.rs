//! Parsing of names and manifests.

use serde_json::json;
use skep_api::image::{DEFAULT_REGISTRY, ParseDigestError, ParseReferenceError as Invalid};
use skep_image_registry::{
    Credentials, Descriptor, Manifest, Reference, digest_of, media_type, serve::unprefixed,
};

use crate::fixture::name;

#[test]
fn spellings_of_one_image_are_equal() {
    for text in [
        "web",
        "web:latest",
        "library/web",
        &format!("index.{DEFAULT_REGISTRY}/web"),
    ] {
        assert_eq!(
            name(text).to_string(),
            format!("{DEFAULT_REGISTRY}/library/web:latest")
        );
        assert_eq!(name(text).familiar(), "web:latest");
    }
}

#[test]
fn the_familiar_form_names_the_same_image() {
    let pinned = format!("a/b:1@{}", digest_of(b""));
    let dotted = format!("{DEFAULT_REGISTRY}/a.b/c:1");
    for text in [
        "localhost/a:1",
        "[::1]:5000/a__b--c:V_1",
        "library/a/b:1",
        "localhost:5000",
        &pinned,
        &dotted,
    ] {
        assert_eq!(name(text).familiar(), text);
    }
}

#[test]
fn the_invalid_part_of_a_name_is_reported() {
    for (text, error) in [
        ("", Invalid::Path),
        ("Web", Invalid::Path),
        ("a/../b", Invalid::Path),
        ("a?b", Invalid::Path),
        ("web:", Invalid::Tag),
        ("web:1\n", Invalid::Tag),
        ("https://registry.internal/web", Invalid::Registry),
        ("registry.internal:99999/web", Invalid::Registry),
        ("web@sha256:00", Invalid::Digest(ParseDigestError)),
        (&"a".repeat(300), Invalid::TooLong),
    ] {
        assert_eq!(text.parse::<Reference>(), Err(error), "{text:?}");
    }
}

#[test]
fn paths_on_a_node_name_images_of_any_registry() {
    for (path, image) in [
        ("web:1", "web:1"),
        ("a__b/web", "a__b/web"),
        ("registry.internal__5000/web", "registry.internal:5000/web"),
    ] {
        assert_eq!(
            unprefixed(&name(&format!("localhost:7450/{path}"))),
            Ok(name(image))
        );
    }
}

#[test]
fn ambiguous_and_oversized_manifests_are_refused() {
    let blob = Descriptor::of("", b"");
    let huge = Descriptor::new("", digest_of(b""), u64::MAX);
    for (document, reason) in [
        (json!({"schemaVersion": 1}), "schemaVersion"),
        (
            json!({"schemaVersion": 2, "config": blob, "manifests": []}),
            "either",
        ),
        (
            json!({"schemaVersion": 2, "config": blob, "mediaType": media_type::INDEX}),
            "mediaType",
        ),
        (json!({"schemaVersion": 2, "config": huge}), "256 GiB"),
    ] {
        assert!(
            Manifest::from_json(&document)
                .unwrap_err()
                .to_string()
                .contains(reason),
            "{document}"
        );
    }
}

#[test]
fn a_docker_config_may_have_a_bom_and_crlf() {
    let config = "\u{feff}{\r\n\"auths\": {\"https://registry.internal/v2/\": {\"auth\": \"YTpi\"}}}";
    let user = |image| Credentials::from_docker_config(config.as_bytes(), &name(image));
    assert_eq!(user("registry.internal/web").unwrap().password, "b");
    assert_eq!(user("other.internal/web"), None);
}
