//! Reports in the formats of Trivy, Grype, Clair and Snyk, and searches in them.

use serde_json::{Value, json};
use skep_api::{Resource as _, admit::OBJECT_BYTES_MAX, validate};
use skep_image_policy::scan::{Scan, search};
use skep_image_registry::Digest;

const TIME: &str = "2026-01-31T09:00:00.123456789+01:00";
const DIGEST: Digest = Digest([1; 32]);
const IMAGE_ID: Digest = Digest([2; 32]);

fn trivy(findings: &[Value]) -> Value {
    json!({
        "SchemaVersion": 2, "CreatedAt": TIME, "ArtifactName": "web:1", "ArtifactType": "container_image",
        "Metadata": {"ImageID": IMAGE_ID, "RepoDigests": [format!("web@{DIGEST}")]},
        "Results": [{"Target": "clean"}, {"Vulnerabilities": null}, {"Vulnerabilities": findings}],
    })
}

fn grype(matches: &[Value]) -> Value {
    let target = json!({"userInput": "web:1", "imageID": IMAGE_ID, "repoDigests": [format!("web@{DIGEST}")]});
    json!({"matches": matches, "source": {"type": "image", "target": target}, "descriptor": {"timestamp": TIME}})
}

#[test]
fn both_scanners_give_the_same_report() {
    let by_trivy = trivy(&[
        json!({"VulnerabilityID": "A", "Severity": "LOW", "PkgName": "tar"}),
        json!({"VulnerabilityID": "A", "Severity": "LOW", "PkgName": "tar-doc"}),
        json!({"VulnerabilityID": "B", "Severity": "CRITICAL", "PkgName": "zlib", "FixedVersion": "2"}),
    ]);
    let by_grype = grype(&[
        json!({"vulnerability": {"id": "A", "severity": "Negligible", "fix": {"versions": []}}, "artifact": {"name": "tar"}}),
        json!({"vulnerability": {"id": "B", "severity": "Critical", "fix": {"versions": ["2"]}}, "artifact": {"name": "zlib"}}),
    ]);
    for document in [by_trivy, by_grype] {
        let scan = Scan::parse(&document.to_string()).unwrap();
        assert_eq!((scan.digests, scan.image_id), ([DIGEST].into(), Some(IMAGE_ID)));
        assert_eq!(
            scan.spec.scanned_at.unwrap().whole_secs().to_string(),
            "2026-01-31T08:00:00Z"
        );
        assert_eq!(
            json!(scan.spec.vulnerabilities),
            json!([
                {"id": "B", "severity": "Critical", "package": "zlib", "fixedVersion": "2"},
                {"id": "A", "severity": "Low", "package": "tar"},
            ])
        );
    }
}

#[test]
fn other_input_never_counts_as_a_clean_scan() {
    let by_trivy = trivy(&[]).to_string();
    let by_grype = grype(&[]).to_string();
    for (text, message) in [
        ("", "is not the complete output"),
        (&by_trivy[..by_trivy.len() - 1], "is not the complete output"),
        ("{}", "is not a scan of an image"),
        (
            r#"{"ok": false, "error": "no such image", "path": "web"}"#,
            "is not the complete output",
        ),
        (
            r#"{"ok": true, "vulnerabilities": [], "path": "/src"}"#,
            "is not a scan of an image",
        ),
        (
            &json!({"manifest_hash": DIGEST, "packages": {}, "state": "IndexFinished"}).to_string(),
            "is not the complete output",
        ),
        (
            &by_trivy.replace("container_image", "filesystem"),
            "is not a scan of an image",
        ),
        (
            &by_grype.replace("\"image\"", "\"directory\""),
            "is not a scan of an image",
        ),
        (&by_trivy.replace(TIME, ""), "`CreatedAt`"),
        (
            &trivy(&[json!({"Severity": "SEVERE"})]).to_string(),
            "has the severity \"SEVERE\"",
        ),
    ] {
        let error = Scan::parse(text).unwrap_err().to_string();
        assert!(error.contains(message), "{text}: {error}");
    }
}

#[test]
fn a_huge_scan_keeps_its_worst_findings_in_a_valid_object() {
    let long = "\u{1b}é".repeat(50);
    let finding = |id: u32| json!({"VulnerabilityID": format!("{id}{long}"), "Severity": "MEDIUM", "PkgName": long, "FixedVersion": long});
    let mut findings = Vec::from_iter((0..6000).map(finding));
    findings.push(json!({"VulnerabilityID": "worst", "Severity": "CRITICAL"}));
    let report = Scan::parse(&trivy(&findings).to_string()).unwrap().report(DIGEST);
    assert_eq!(
        (report.spec.vulnerabilities[0].id.as_str(), report.spec.omitted),
        ("worst", 1001)
    );
    assert_eq!(
        search(&report.spec, "CVE-2026-1"),
        Err("its report omits findings")
    );
    let object = report.into_object();
    assert_eq!(validate::object(&object), []);
    assert!(object.to_value().to_string().len() < OBJECT_BYTES_MAX);
}

#[test]
fn clairs_advisories_are_found_by_their_cve_numbers_and_packages_by_any_name() {
    let document = json!({
        "manifest_hash": DIGEST,
        "packages": {
            "1": {"name": "libssl3", "version": "1:3.0.11-1", "source": {"name": "openssl"}},
            "2": {"name": "@shop/cart", "version": "2.0"},
        },
        "vulnerabilities": {
            "7": {"name": "RHSA-2026:1: an update", "links": "a/CVE-2026-1 b?name=CVE-2026-2", "normalized_severity": "High", "fixed_in_version": "0:0"},
            "8": {"name": "CVE-2026-3 cart", "links": "a/CVE-2026-4", "normalized_severity": "Negligible", "fixed_in_version": "fixed=3&introduced=1"},
        },
        "package_vulnerabilities": {"1": ["7"], "2": ["8"]},
    });
    let scan = Scan::parse(&document.to_string()).unwrap();
    assert_eq!(scan.digests, [DIGEST].into());
    for (term, expected) in [
        ("cve-2026-2", "RHSA-2026:1 (High, libssl3, no fix)"),
        ("CVE-2026-3", "CVE-2026-3 (Low, @shop/cart, fixed in 3)"),
        ("CVE-2026-4", ""),
        ("openssl@3.0", "openssl/libssl3@1:3.0.11-1"),
        ("libssl3@3.0.1", ""),
        ("@shop/cart", "@shop/cart@2.0"),
        ("ssl", ""),
    ] {
        assert_eq!(search(&scan.spec, term).unwrap().concat(), expected, "{term}");
    }
}

#[test]
fn snyks_applications_count_and_its_licenses_do_not() {
    let issue = json!({
        "id": "SNYK-JAVA-1", "identifiers": {"CVE": ["CVE-2026-1"]}, "severity": "high", "severityWithCritical": "critical",
        "packageName": "example:log", "version": "2.14", "fixedIn": ["2.17"],
    });
    let document = json!({
        "ok": true, "docker": {}, "path": format!("registry.internal/shop/web@{DIGEST}/shop/web"),
        "vulnerabilities": [{"id": "snyk:lic:1", "type": "license", "severity": "high", "identifiers": null}],
        "applications": [{"vulnerabilities": [issue, issue]}],
    });
    let scan = Scan::parse(&document.to_string()).unwrap();
    assert_eq!(
        (scan.digests, scan.spec.vulnerabilities.len()),
        ([DIGEST].into(), 1)
    );
    assert_eq!(
        search(&scan.spec, "CVE-2026-1").unwrap(),
        ["CVE-2026-1 (Critical, example:log, fixed in 2.17)"]
    );
    assert_eq!(search(&scan.spec, "log").unwrap(), ["example:log@2.14"]);
    assert_eq!(
        search(&scan.spec, "zlib"),
        Err("its report does not list all packages")
    );
}
