//! Plays one release on one copy.

use std::collections::BTreeSet;

use skep_access::User;
use skep_api::{Application, ApplicationSource, Node, ObjectKey, Time};
use skep_deploy_pull_plan::site::SiteReport;
use skep_image_registry::Platform;

use super::{Fit, Part, Release, wanted::Wanted};
use crate::{copy::Contents, gate::one_line, signed::long_key};

/// The input of a rehearsal for one site: its copy, its report and its running release.
pub struct Stage<'a> {
    /// The objects of the site's copy.
    pub contents: &'a Contents,
    /// The Application that follows the channel.
    pub application: &'a ObjectKey,
    /// When the copy was made, by the site's clock.
    pub time: Time,
    /// The site's last report.
    pub report: &'a SiteReport,
    /// The release that it has last reported as healthy.
    pub running: Option<&'a Release>,
}

/// The findings of one rehearsal. A failure outweighs all doubts.
#[derive(Default)]
pub(super) struct Notes {
    failures: BTreeSet<String>,
    doubts: Vec<String>,
}

/// The answer for one site.
pub fn play(release: &Release, stage: &Stage<'_>) -> Fit {
    let state = &stage.contents.state;
    let app = state.get::<Application>(stage.application);
    let Some((app, source)) = app
        .and_then(|app| Some((app, app.spec.source.as_ref()?)))
        .filter(|_| stage.contents.gaps.is_empty())
    else {
        return Fit::Unknown("has an incomplete copy".to_owned());
    };
    let mut notes = Notes::default();
    if app
        .status
        .source
        .as_ref()
        .is_none_or(|status| status.revision != stage.report.revision)
        && stage.report.rejection.is_empty()
    {
        notes.doubt("has a copy from before its last release");
    }
    // A copy may be older than the report.
    let keys = match &stage.report.details.keys[..] {
        [] => Vec::from_iter(source.keys.iter().filter_map(|key| key.parse().ok())),
        reported => reported.iter().map(|key| long_key(key)).collect(),
    };
    if !release.is_signed_by(&keys) {
        notes.fail("trusts another key");
    }
    notes.check_disks(release, stage);
    let accounts = Vec::from_iter(release.parts.iter().map(|part| account(part, app, source)));
    let mut all = Vec::new();
    let mut changed = Vec::new();
    for (part, account) in release.parts.iter().zip(&accounts) {
        let namespace = part
            .application
            .as_ref()
            .map_or(&app.metadata.namespace, |child| &child.namespace);
        if part.objects.is_none() {
            notes.doubt("renders a part of the release itself");
        }
        for object in part.objects.iter().flatten() {
            let wanted = Wanted::of(object, namespace, account, state);
            all.push(wanted.entry.clone());
            let exists = wanted
                .kind
                .is_some_and(|kind| state.object(kind, &wanted.entry.key()).is_some());
            // A copy is masked, so only the last release can tell that an object stays as it is.
            if wanted.is_hook || !exists || !stage.running.is_some_and(|running| running.has(object)) {
                changed.push(wanted);
            }
        }
    }
    let family = app.family(&|key| state.get(key));
    notes.check_claims(release, &family, &all);
    notes.check_sizes(state, &changed);
    notes.check_blind_spots(state, &family, &all);
    notes.check_programs(release, source, state);
    notes.check_references(state, &changed);
    notes.roll_out(release, stage, changed);
    match notes.doubts.into_iter().next() {
        _ if !notes.failures.is_empty() => Fit::Fails(notes.failures),
        Some(doubt) => Fit::Unknown(doubt),
        None => Fit::Fits,
    }
}

impl Notes {
    pub(super) fn fail(&mut self, reason: impl AsRef<str>) {
        self.failures.insert(one_line(reason.as_ref()));
    }

    pub(super) fn doubt(&mut self, reason: impl AsRef<str>) {
        self.doubts.push(one_line(reason.as_ref()));
    }
}

fn account(part: &Part, app: &Application, source: &ApplicationSource) -> User {
    User::of_service_account(&match &part.application {
        Some(child) => ObjectKey::new(&child.key.namespace, &child.account),
        None => ObjectKey::new(&app.metadata.namespace, &source.service_account_name),
    })
}

pub(super) fn architecture_of(node: &Node) -> String {
    Platform::linux(&node.status.node_info.architecture).architecture
}
