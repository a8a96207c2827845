//! The check of one write.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skep_admission::image_policies::policies_of;
use skep_api::{FieldError, Kind, Object, PodSpec, Reason, ScanReport, image::Reference};
use skep_image_policy::{Checker, Lookup, Signatures};
use skep_state::State;
use tokio::time::Instant;

use super::{
    evidence::Stored,
    impact,
    pins::{self, Pins},
    source::Sources,
};
use crate::{blocking::long, clock::now, failure::Failure, images::Images};

/// The time that registries get for all images of an object.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(15);

const CLOCK_SKEW_MAX: Duration = Duration::from_hours(24);

/// The changes and warnings for an object that passes.
#[derive(Default)]
struct Admitted {
    pins: Pins,
    signatures: Signatures,
    warnings: Vec<String>,
}

/// Checks and pins the images that a write introduces; returns warnings for its author.
pub(crate) async fn admit(
    images: &Arc<Images>,
    state: &State,
    live: Option<&Object>,
    new: &mut Object,
) -> Result<Vec<String>, Failure> {
    match new {
        Object::ImagePolicy(policy) => Ok(long(|| impact::warnings(state, policy, now()))),
        Object::ScanReport(report) => check_scan_time(report).map(|()| Vec::new()),
        _ => admit_images(images, state, live, new).await,
    }
}

/// A report from the future would never expire.
fn check_scan_time(report: &ScanReport) -> Result<(), Failure> {
    let Some(time) = report
        .spec
        .scanned_at
        .filter(|time| time.since(now()) > CLOCK_SKEW_MAX)
    else {
        return Ok(());
    };
    let message = format!("{time} is in the future: check the clocks of the scanner and the server");
    Err(Failure::Invalid {
        kind: Some(Kind::ScanReport),
        key: report.metadata.key(),
        causes: vec![FieldError::new("spec.scannedAt", Reason::Invalid, message)],
    })
}

async fn admit_images(
    images: &Arc<Images>,
    state: &State,
    live: Option<&Object>,
    new: &mut Object,
) -> Result<Vec<String>, Failure> {
    let Some((spec, path)) = new.pod_spec() else {
        return Ok(Vec::new());
    };
    let policies = policies_of(state, &new.meta().namespace);
    if policies.is_empty() {
        return Ok(Vec::new());
    }
    let sources = Sources::new(images, state, &new.meta().namespace, spec);
    let checker = Checker {
        policies: &policies,
        evidence: &Stored {
            state,
            meta: new.meta(),
        },
        at: now(),
        now: now(),
    };
    let unchanged = live.filter(|live| !makes_new_pods(live, new));
    // Boxed, or the future of every write would have its size.
    let admitted = Box::pin(check(&checker, &sources, spec, path, unchanged))
        .await
        .map_err(|why| Failure::Forbidden(new.kind(), new.key(), why))?;
    pins::apply(&admitted.pins, unchanged, new);
    admitted.signatures.write(new.meta_mut());
    Ok(admitted.warnings)
}

/// A changed template is checked as a whole. Other writes, such as scaling or removing a finalizer, pass with the images that
/// the object has. Those of a Job are immutable.
fn makes_new_pods(live: &Object, new: &Object) -> bool {
    new.kind() != Kind::Job && live.pod_template() != new.pod_template()
}

async fn check(
    checker: &Checker<'_>,
    sources: &Sources<'_>,
    spec: &PodSpec,
    path: &str,
    unchanged: Option<&Object>,
) -> Result<Admitted, String> {
    let mut admitted = Admitted {
        signatures: carried_over(unchanged, spec),
        ..Admitted::default()
    };
    let mut refusals = Vec::new();
    let deadline = Instant::now() + LOOKUP_TIMEOUT;
    for (field, image) in new_images(spec, unchanged) {
        let source = sources.of(image).await;
        let lookup = source.as_ref().map(|source| Lookup { source, deadline });
        let verdict = checker.check(image, lookup).await;
        for violation in &verdict.violations {
            let list = if violation.is_enforced {
                &mut refusals
            } else {
                &mut admitted.warnings
            };
            list.push(format!("{path}.{field}: {violation}"));
        }
        if let Some(digest) = verdict.pin {
            admitted.pins.insert(image.to_owned(), verdict.pinned(image));
            admitted.signatures.add(digest, verdict.signatures);
        }
    }
    if refusals.is_empty() {
        Ok(admitted)
    } else {
        Err(refusals.join("; "))
    }
}

/// Each image once, with the first field that names it.
fn new_images<'a>(spec: &'a PodSpec, unchanged: Option<&Object>) -> Vec<(String, &'a str)> {
    let lists = [
        ("initContainers", &*spec.init_containers),
        ("containers", &*spec.containers),
        ("ephemeralContainers", &spec.ephemeral_containers),
    ];
    let mut images = Vec::new();
    let mut seen = BTreeSet::new();
    for (list, containers) in lists {
        for (index, container) in containers.iter().enumerate() {
            if !pins::has_same_image(unchanged, container) && seen.insert(&container.image) {
                images.push((format!("{list}[{index}].image"), container.image.as_str()));
            }
        }
    }
    images
}

/// The live object's signatures of the images that remain: a replacing manifest lacks the annotation.
fn carried_over(live: Option<&Object>, spec: &PodSpec) -> Signatures {
    let mut signatures = Signatures::default();
    let Some(live) = live else { return signatures };
    let containers = spec.containers_with_ephemeral();
    for digest in containers.filter_map(|container| container.image.parse::<Reference>().ok()?.digest()) {
        signatures.add(digest, Signatures::read(live.meta(), digest));
    }
    signatures
}
