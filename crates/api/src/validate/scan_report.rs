//! Scan reports.

use super::meta;
use crate::{ScanReport, errors::Errors, image::Digest, path::Path};

/// The longest text in a report.
const TEXT_BYTES_MAX: usize = 512;

pub(crate) fn check(report: &ScanReport, root: &Path<'_>, errors: &mut Errors) {
    let name = &report.metadata.name;
    if name.replacen('-', ":", 1).parse::<Digest>().is_err() {
        let message = format!("`{name}` must be the image's digest: `sha256-` and 64 hexadecimal digits");
        errors.invalid(&root.field("metadata").field("name"), message);
    }
    let spec = &report.spec;
    let path = root.field("spec");
    if spec.scanned_at.is_none() {
        errors.required(
            &path.field("scannedAt"),
            "is missing; write for example 2026-01-31T08:00:00Z",
        );
    }
    text(&spec.image, &path.field("image"), errors);
    text(&spec.scanner, &path.field("scanner"), errors);
    texts(&spec.image_ids, &path.field("imageIDs"), errors);
    texts(&spec.packages, &path.field("packages"), errors);
    meta::non_negative(i64::from(spec.omitted), &path.field("omitted"), errors);
    let list = path.field("vulnerabilities");
    let count = spec.vulnerabilities.len();
    let most = ScanReport::VULNERABILITIES_MAX;
    if count > most {
        errors.invalid(
            &list,
            format!("has {count} items, {most} are allowed: count the least severe in `omitted`"),
        );
    }
    for (index, one) in spec.vulnerabilities.iter().enumerate() {
        let path = list.index(index);
        if one.id.is_empty() {
            errors.required(&path.field("id"), "is missing; write the CVE number");
        }
        text(&one.id, &path.field("id"), errors);
        texts(&one.aliases, &path.field("aliases"), errors);
        text(&one.package, &path.field("package"), errors);
        text(&one.fixed_version, &path.field("fixedVersion"), errors);
    }
}

fn texts(values: &[String], path: &Path<'_>, errors: &mut Errors) {
    for (index, value) in values.iter().enumerate() {
        text(value, &path.index(index), errors);
    }
}

/// These texts come from the scanned image, and end up in terminals.
fn text(value: &str, path: &Path<'_>, errors: &mut Errors) {
    if value.len() > TEXT_BYTES_MAX || value.contains(char::is_control) {
        errors.invalid(
            path,
            format!("must be at most {TEXT_BYTES_MAX} bytes of printable text"),
        );
    }
}
