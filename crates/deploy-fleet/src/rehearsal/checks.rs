//! The checks of a rehearsal that need no simulation: disks, claims, references, programs, and the parts that cannot be tried.

use serde_json::Value;
use skep_api::{Application, ApplicationObject, ApplicationSource, Kind, Node, ObjectKey};
use skep_deploy_pull_plan::site::Room;
use skep_image_registry::Platform;
use skep_state::State;

use super::{
    Release, Stage,
    play::{Notes, architecture_of},
    references,
    wanted::Wanted,
};

/// A node keeps the compressed layers, and its engine unpacks them to about three times their size.
const UNPACKED_FACTOR: u64 = 4;

/// Their rules need a server, or a program of the site.
const NOT_PLAYED: [Kind; 5] = [
    Kind::ImagePolicy,
    Kind::MutatingAdmissionPolicyBinding,
    Kind::MutatingWebhookConfiguration,
    Kind::ValidatingAdmissionPolicyBinding,
    Kind::ValidatingWebhookConfiguration,
];

impl Notes {
    pub(super) fn check_disks(&mut self, release: &Release, stage: &Stage<'_>) {
        let is_new = |image: &&skep_deploy_bundle::Image| {
            !stage
                .running
                .is_some_and(|old| old.images.iter().any(|known| known.digest == image.digest))
        };
        let images: u64 = release.images.iter().filter(is_new).map(|image| image.size).sum();
        let Some(Room {
            download_bytes,
            image_bytes,
        }) = stage.report.details.room
        else {
            return self.doubt("has not reported its free space");
        };
        let is_linked = stage
            .contents
            .state
            .get::<Application>(stage.application)
            .and_then(|app| app.spec.source.as_ref())
            .is_some_and(|source| !source.channel.is_empty());
        if is_linked && release.bytes > download_bytes / 2 {
            self.fail("lacks the disk space for the download");
        }
        match image_bytes {
            _ if images == 0 => {}
            Some(free) if free < images.min(release.bytes) => {
                self.fail("lacks the disk space for the images");
            }
            Some(free) if free / UNPACKED_FACTOR < images => {
                self.doubt("may lack the disk space to unpack the images");
            }
            Some(_) => {}
            None => self.doubt("has not reported the free space of all nodes"),
        }
    }

    pub(super) fn check_claims(
        &mut self,
        release: &Release,
        family: &[&Application],
        wanted: &[ApplicationObject],
    ) {
        if release.parts.iter().any(|part| part.objects.is_none()) {
            return;
        }
        for app in family {
            let deletes = app
                .spec
                .source
                .as_ref()
                .is_some_and(|source| source.delete_claims && !source.keep_dropped);
            let is_dropped = |old: &&ApplicationObject| {
                !old.dropped && !wanted.iter().any(|new| new.identity() == old.identity())
            };
            for old in app.spec.objects.iter().filter(is_dropped) {
                if old.is_of(Kind::PersistentVolumeClaim) {
                    let verb = if deletes {
                        "would delete"
                    } else {
                        "would no longer use"
                    };
                    self.fail(format!("{verb} the claim {}", old.key()));
                } else if old.is_of(Kind::StatefulSet) {
                    self.fail(format!("would no longer use any claims of {old}"));
                }
            }
        }
    }

    /// Only a node can tell whether a volume can grow.
    pub(super) fn check_sizes(&mut self, state: &State, changed: &[Wanted<'_>]) {
        let size = |claim: &Value| claim.pointer("/spec/resources/requests/storage").cloned();
        for wanted in changed
            .iter()
            .filter(|wanted| wanted.kind == Some(Kind::PersistentVolumeClaim))
        {
            let live = state.object(Kind::PersistentVolumeClaim, &wanted.entry.key());
            if live.is_some_and(|live| size(&live.to_value()) != size(&wanted.document)) {
                self.doubt(format!("may be unable to resize {}", wanted.entry));
            }
        }
    }

    pub(super) fn check_blind_spots(
        &mut self,
        state: &State,
        family: &[&Application],
        wanted: &[ApplicationObject],
    ) {
        let has_own_values = |app: &&Application| {
            let names_values = |source: &ApplicationSource| {
                !source.values_secret_name.is_empty()
                    || !source.substitute_from.is_empty()
                    || source
                        .helm
                        .as_ref()
                        .is_some_and(|helm| !helm.values_from.is_empty())
            };
            app.spec.source.as_ref().is_some_and(names_values)
                || app.spec.deployed().is_some_and(|release| release.has_site_values)
        };
        if family.iter().any(has_own_values) {
            self.doubt("fits without its own values, which the office does not see");
        }
        if let Some(kind) = NOT_PLAYED
            .into_iter()
            .find(|kind| state.count(*kind) > 0 || wanted.iter().any(|entry| entry.is_of(*kind)))
        {
            self.doubt(format!("fits without its {kind}, which is not rehearsed"));
        }
    }

    /// A hook or an operator may still create an object that is missing.
    pub(super) fn check_references(&mut self, state: &State, changed: &[Wanted<'_>]) {
        for user in changed.iter().filter(|wanted| wanted.rank() >= 3) {
            for need in references::needs(&user.document) {
                let key = ObjectKey::new(&user.entry.namespace, need.name);
                let entry = ApplicationObject::new(need.kind, &key.namespace, &key.name);
                let new = changed
                    .iter()
                    .find(|wanted| wanted.entry.identity() == entry.identity());
                let found = new
                    .map(|new| new.document.clone())
                    .or_else(|| Some(state.object(need.kind, &key)?.to_value()));
                match (found, need.key) {
                    (None, _) => self.doubt(format!("has no {entry} yet, which a pod needs")),
                    (Some(document), Some(key)) if !references::has_key(&document, key) => {
                        self.fail(format!("has no key {key} in {entry}"));
                    }
                    _ => {}
                }
            }
        }
    }

    pub(super) fn check_programs(&mut self, release: &Release, source: &ApplicationSource, state: &State) {
        for node in state
            .list::<Node>(None)
            .filter(|_| source.upgrade_skep && !release.programs.is_empty())
        {
            let architecture = architecture_of(node);
            if !release
                .programs
                .iter()
                .any(|program| Platform::linux(program).architecture == architecture)
            {
                self.fail(format!("needs skep for {architecture}"));
            }
        }
    }
}
