//! Reports in the formats of Trivy and Grype.

use serde_json::{Value, json};
use skep_api::{Resource as _, admit::OBJECT_BYTES_MAX, validate};
use skep_image_policy::scan::Scan;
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
    let object = report.into_object();
    assert_eq!(validate::object(&object), []);
    assert!(object.to_value().to_string().len() < OBJECT_BYTES_MAX);
}
