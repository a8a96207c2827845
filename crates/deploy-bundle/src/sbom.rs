//! A bundle's bill of materials in CycloneDX: its images, charts and programs, with references to the SBOMs that the images have.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use skep_image_registry::{Descriptor, Digest, Manifest, Plan, digest_of};

use crate::{Chart, Contents, Image, layout::blob_name};

/// The member with the bill of materials.
pub const SBOM: &str = "sbom.cdx.json";

/// Words in the media type or the predicate type of an SBOM.
const FORMATS: [&str; 3] = ["spdx", "cyclonedx", "syft"];

/// `files` are the members by name.
pub(crate) fn document(contents: &Contents, plans: &[Plan], files: &BTreeMap<String, Vec<u8>>) -> Value {
    let images = contents
        .images
        .iter()
        .map(|one| image(one, plans.iter().find(|plan| plan.image.key() == one.name.key())));
    let charts = contents
        .charts
        .iter()
        .map(|one| chart(one, files.get(&one.package_file())));
    let tools = contents
        .tools
        .iter()
        .map(|(name, digest)| json!({ "type": "file", "name": name, "hashes": hashes(*digest) }));
    let skep = json!({ "type": "application", "name": "skep", "version": env!("CARGO_PKG_VERSION") });
    json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {
            "timestamp": contents.created,
            "tools": { "components": [skep] },
            "component": { "type": "application", "name": contents.name },
        },
        "components": Vec::from_iter(images.chain(charts).chain(tools)),
    })
}

fn image(image: &Image, plan: Option<&Plan>) -> Value {
    let name = &image.name;
    let digest = image.digest;
    let own = plan
        .iter()
        .flat_map(|plan| &plan.manifests)
        .flat_map(|manifest| manifest.layers.iter().filter(|layer| is_sbom(manifest, layer)));
    let references = own.map(
        |layer| json!({ "type": "bom", "url": blob_name(layer.digest), "hashes": hashes(layer.digest) }),
    );
    let tag = String::from_iter(name.tag().map(|tag| format!("&tag={tag}")));
    let last = name.path().rsplit('/').next().unwrap_or_default();
    let repository = name.repository();
    json!({
        "type": "container",
        "name": repository,
        "version": name.version(),
        "purl": format!("pkg:oci/{last}@{digest}?repository_url={}{tag}", repository.replace('/', "%2F")),
        "hashes": hashes(digest),
        "externalReferences": Vec::from_iter(references),
    })
}

fn chart(chart: &Chart, package: Option<&Vec<u8>>) -> Value {
    // A chart's name has no dots, and its version begins with a number and a dot.
    let dot = chart.chart.find('.').unwrap_or(chart.chart.len());
    let (name, version) = chart.chart[..dot].rfind('-').map_or((&*chart.chart, ""), |at| {
        (&chart.chart[..at], &chart.chart[at + 1..])
    });
    json!({
        "type": "application",
        "name": name,
        "version": version,
        "description": format!("Helm chart of the release {}", chart.release),
        "hashes": package.map_or(json!([]), |package| hashes(digest_of(package))),
    })
}

/// As cosign and ORAS attach one, or as an attestation of cosign or BuildKit.
fn is_sbom(manifest: &Manifest, layer: &Descriptor) -> bool {
    let predicates = ["predicateType", "in-toto.io/predicate-type"].map(|key| layer.annotations.get(key));
    let of_bundle = manifest.annotations.get("dev.sigstore.bundle.predicateType");
    let types = [
        Some(&layer.media_type),
        manifest.artifact_type.as_ref(),
        of_bundle,
    ]
    .into_iter()
    .chain(predicates);
    types
        .flatten()
        .any(|r#type| FORMATS.iter().any(|format| r#type.contains(format)))
}

fn hashes(digest: Digest) -> Value {
    json!([{ "alg": "SHA-256", "content": digest.hex() }])
}
