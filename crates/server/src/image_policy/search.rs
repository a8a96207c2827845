//! Which running images have a vulnerability or a package.

use std::collections::{BTreeMap, BTreeSet};

use skep_admission::owners::topmost_owner;
use skep_api::{Pod, ScanReport};
use skep_image_policy::scan;
use skep_proto::SearchedImage;
use skep_state::State;

/// An image in a namespace. A tag that has moved is several images.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Running<'a> {
    namespace: &'a str,
    name: &'a str,
    /// The digest in the name, or else the engine's ID.
    digest: &'a str,
}

/// The result for each image of the pods that have not ended.
pub(crate) fn search(state: &State, namespace: Option<&str>, term: &str) -> Vec<SearchedImage> {
    let reports = reports_by_digest(state);
    let searched = |(image, workloads): (Running<'_>, BTreeSet<String>)| {
        let report = reports.get(image.digest).map(|report| &report.spec);
        let result = report.map_or(Err("it has no scan report"), |report| scan::search(report, term));
        SearchedImage {
            namespace: image.namespace.to_owned(),
            image: image.name.to_owned(),
            workloads: workloads.into_iter().collect(),
            unknown: result.as_ref().err().copied().unwrap_or_default().to_owned(),
            matches: result.unwrap_or_default(),
            scanned_at: report
                .and_then(|report| report.scanned_at)
                .map_or_default(|time| time.to_string()),
        }
    };
    workloads_by_image(state, namespace)
        .into_iter()
        .map(searched)
        .collect()
}

/// Only containers that a node has created count: the image of a waiting one is not known yet.
fn workloads_by_image<'a>(
    state: &'a State,
    namespace: Option<&'a str>,
) -> BTreeMap<Running<'a>, BTreeSet<String>> {
    let mut images = BTreeMap::<_, BTreeSet<_>>::new();
    for pod in state.list::<Pod>(namespace).filter(|pod| !pod.is_terminal()) {
        let (kind, owner) = topmost_owner(state, pod);
        let containers = pod
            .status
            .container_statuses
            .iter()
            .chain(&pod.status.init_container_statuses)
            .chain(&pod.status.ephemeral_container_statuses);
        for container in containers.filter(|container| !container.image_id.is_empty()) {
            let pinned = container
                .image
                .split_once('@')
                .or(container.image_id.split_once('@'));
            let image = Running {
                namespace: &pod.metadata.namespace,
                name: &container.image,
                digest: pinned.map_or(
                    container.image_id.trim_start_matches("docker://"),
                    |(_, digest)| digest,
                ),
            };
            images
                .entry(image)
                .or_default()
                .insert(format!("{}/{}", kind.singular(), owner.name));
        }
    }
    images
}

/// Of two reports about one image, the later scan counts.
fn reports_by_digest(state: &State) -> BTreeMap<String, &ScanReport> {
    let mut reports = Vec::from_iter(state.list::<ScanReport>(None));
    reports.sort_by_key(|report| report.spec.scanned_at);
    let entries = reports.into_iter().flat_map(|report| {
        let own = report.metadata.name.replacen('-', ":", 1);
        report
            .spec
            .image_ids
            .iter()
            .cloned()
            .chain([own])
            .map(move |digest| (digest, report))
    });
    entries.collect()
}
