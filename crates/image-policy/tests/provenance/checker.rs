//! Verdicts, with a registry that never answers.

use std::time::Duration;

use serde_json::{Value, from_value, json};
use skep_api::{ImagePolicy, ScanReport, Time};
use skep_image_policy::{Checker, Evidence, Lookup, PolicyDecision, Signature};
use skep_image_registry::{ByteStream, Descriptor, Digest, Manifest, Reference, Result, Source};
use tokio::time::Instant;

struct Silent;

#[async_trait::async_trait]
impl Source for Silent {
    async fn manifest(&self, _: &Reference) -> Result<Manifest> {
        std::future::pending().await
    }

    async fn blob(&self, _: &Reference, _: &Descriptor, _: u64) -> Result<ByteStream> {
        std::future::pending().await
    }
}

struct Scanned(ScanReport);

impl Evidence for Scanned {
    fn signatures(&self, _: Digest) -> Vec<Signature> {
        Vec::new()
    }

    fn report(&self, _: Digest) -> Option<&ScanReport> {
        Some(&self.0)
    }
}

async fn check(specs: &[Value], image: &str, report: &Value) -> PolicyDecision {
    let policies: Vec<ImagePolicy> = specs
        .iter()
        .map(|spec| from_value(json!({"spec": spec})).unwrap())
        .collect();
    let checker = Checker {
        policies: &Vec::from_iter(&policies),
        evidence: &Scanned(from_value(json!({"spec": report})).unwrap()),
        at: Time::from_secs(86_400),
        now: Time::from_secs(86_400),
    };
    checker
        .check(
            image,
            Some(Lookup {
                source: &Silent,
                deadline: Instant::now() + Duration::from_secs(15),
            }),
        )
        .await
}

fn pinned(name: &str) -> String {
    format!("{name}@{}", Digest::default())
}

#[tokio::test]
async fn names_match_by_whole_components_after_normalization() {
    let official = format!("{}/library", skep_api::image::DEFAULT_REGISTRY);
    let specs = [
        json!({"registries": ["registry.internal/shop", "localhost:5000", official], "exempt": ["tools.internal/debug"], "denyLatest": true}),
    ];
    for (image, is_allowed) in [
        ("registry.internal/shop:1", true),
        ("Registry.Internal/shop/team/web:1", true),
        ("registry.internal/shopping/web:1", false),
        ("registry.internal.example/shop/web:1", false),
        ("registry.internal:5000/shop/web:1", false),
        ("registry.internal/shop/../other:1", false),
        ("localhost:5000/web:1", true),
        ("localhost:5000/web", false),
        ("localhost:50001/web:1", false),
        ("web:1", true),
        ("web:latest", false),
        (&pinned("web:latest"), true),
        ("other/web:1", false),
        (&Digest::default().to_string(), false),
        ("tools.internal/debug", true),
        ("tools.internal/debugger:1", false),
    ] {
        assert_eq!(
            check(&specs, image, &json!({})).await.refusal().is_none(),
            is_allowed,
            "{image}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_refused_registry_is_not_contacted() {
    let specs = [
        json!({"pinDigests": true}),
        json!({"registries": ["registry.internal"]}),
    ];
    let start = Instant::now();
    assert!(
        check(&specs, "other.internal/web:1", &json!({}))
            .await
            .refusal()
            .is_some()
    );
    assert_eq!(start.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_silent_registry_times_out() {
    let specs = [
        json!({"pinDigests": true}),
        json!({"registries": ["registry.internal"]}),
    ];
    let decision = check(&specs, "registry.internal/web:1", &json!({})).await;
    assert!(
        decision
            .refusal()
            .unwrap()
            .to_string()
            .contains("registry.internal did not answer in time")
    );
}

#[tokio::test]
async fn a_policy_that_warns_pins_nothing() {
    for (mode, pin) in [("Warn", None), ("Enforce", Some(Digest::default()))] {
        assert_eq!(
            check(
                &[json!({"mode": mode, "pinDigests": true})],
                &pinned("web"),
                &json!({})
            )
            .await
            .pin,
            pin
        );
    }
}

#[tokio::test]
async fn findings_block_above_the_severity_and_reports_above_the_age() {
    let findings =
        json!([{"id": "A", "severity": "Critical"}, {"id": "B", "severity": "High", "fixedVersion": "2"}]);
    for (rule, omitted, is_allowed) in [
        (json!({}), 0, false),
        (json!({"ignore": ["A"]}), 1, true),
        (json!({"ignoreUnfixed": true}), 0, true),
        (json!({"ignoreUnfixed": true, "maxSeverity": "Medium"}), 0, false),
        (json!({"ignore": ["A", "B"], "maxSeverity": "Medium"}), 0, true),
        (json!({"ignore": ["A", "B"], "maxSeverity": "Medium"}), 1, false),
        (json!({"maxSeverity": "Critical", "maxAge": "1d"}), 0, true),
        (json!({"maxSeverity": "Critical", "maxAge": "23h59m"}), 0, false),
    ] {
        let report =
            json!({"scannedAt": Time::from_secs(0), "vulnerabilities": findings, "omitted": omitted});
        let decision = check(&[json!({"scan": rule})], &pinned("web"), &report).await;
        assert_eq!(
            decision.refusal().is_none(),
            is_allowed,
            "{rule} with {omitted} omitted"
        );
    }
}
