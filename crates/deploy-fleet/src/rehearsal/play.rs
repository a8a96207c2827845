//! Plays one release on one copy.

use std::collections::BTreeSet;

use serde_json::Value;
use skep_access::{Attributes, User, allows};
use skep_api::{Application, ApplicationObject, ApplicationSource, Kind, Node, Object, ObjectKey, Pod, Time};
use skep_deploy_pull_plan::site::{Room, SiteReport};
use skep_image_registry::{Platform, Reference};
use skep_simulator::{Rehearsal, Setback};
use skep_state::State;

use super::{Fit, Part, Release, references};
use crate::{copy::Contents, gate::one_line};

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

/// All that the office knows of one site.
pub struct Stage<'a> {
    /// Its copy.
    pub contents: &'a Contents,
    /// The one that follows the channel.
    pub application: &'a ObjectKey,
    /// Of the copy, by the site's clock.
    pub time: Time,
    /// Its last one.
    pub report: &'a SiteReport,
    /// The release that it has last reported as healthy.
    pub running: Option<&'a Release>,
}

/// One manifest of the release.
struct Wanted<'a> {
    /// With its namespace.
    document: Value,
    entry: ApplicationObject,
    /// `None` for a kind that the release itself defines, or nobody.
    kind: Option<Kind>,
    account: &'a User,
    is_hook: bool,
}

#[derive(Default)]
struct Notes {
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
    if !release.is_signed_by(&Vec::from_iter(
        source.keys.iter().filter_map(|key| key.parse().ok()),
    )) {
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
    fn fail(&mut self, reason: impl AsRef<str>) {
        self.failures.insert(one_line(reason.as_ref()));
    }

    fn doubt(&mut self, reason: impl AsRef<str>) {
        self.doubts.push(one_line(reason.as_ref()));
    }

    fn check_disks(&mut self, release: &Release, stage: &Stage<'_>) {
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

    fn check_claims(&mut self, release: &Release, family: &[&Application], wanted: &[ApplicationObject]) {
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
    fn check_sizes(&mut self, state: &State, changed: &[Wanted<'_>]) {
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

    fn check_blind_spots(&mut self, state: &State, family: &[&Application], wanted: &[ApplicationObject]) {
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
    fn check_references(&mut self, state: &State, changed: &[Wanted<'_>]) {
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

    fn check_programs(&mut self, release: &Release, source: &ApplicationSource, state: &State) {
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

    /// Hooks and Jobs run before the workloads, each beside the old pods. Their own order is not known.
    fn roll_out(&mut self, release: &Release, stage: &Stage<'_>, mut changed: Vec<Wanted<'_>>) {
        let mut rehearsal = Rehearsal::of(&stage.contents.state, stage.time);
        changed.sort_by_key(Wanted::rank);
        for wanted in &changed {
            let key = wanted.entry.key();
            match wanted.kind {
                // A site decrypts these, and no pod waits for one here.
                Some(Kind::Secret | Kind::CustomResourceDefinition | Kind::Application) => {}
                Some(kind @ (Kind::Job | Kind::Pod)) => {
                    rehearsal.remove(kind, &key);
                    self.apply(&mut rehearsal, wanted);
                    self.wait(&mut rehearsal, release);
                    rehearsal.remove(kind, &key);
                }
                Some(kind) if !kind.is_custom() => self.apply(&mut rehearsal, wanted),
                _ => self.doubt(format!(
                    "fits without the effects of {}, which only its operator knows",
                    wanted.entry
                )),
            }
        }
        self.wait(&mut rehearsal, release);
        for wanted in &changed {
            let may = |kind| {
                allows(
                    rehearsal.state(),
                    wanted.account,
                    &Attributes::object("patch", kind, &wanted.entry.key()),
                )
            };
            if wanted.kind.is_some_and(|kind| !may(kind)) {
                self.fail(format!(
                    "does not let {} write {}",
                    wanted.account.name, wanted.entry
                ));
            }
        }
    }

    fn apply(&mut self, rehearsal: &mut Rehearsal, wanted: &Wanted<'_>) {
        if let Err(setback) = rehearsal.apply(&wanted.document) {
            self.note(&wanted.entry, setback);
        }
    }

    fn wait(&mut self, rehearsal: &mut Rehearsal, release: &Release) {
        for (kind, key, setback) in rehearsal.wait() {
            self.note(&ApplicationObject::new(kind, &key.namespace, &key.name), setback);
        }
        let state = rehearsal.state();
        for pod in state
            .list::<Pod>(None)
            .filter(|pod| !pod.is_terminal() && !pod.metadata.is_deleting())
        {
            let Some(architecture) = state
                .get::<Node>(&ObjectKey::cluster(&pod.spec.node_name))
                .map(architecture_of)
            else {
                continue;
            };
            let names = Vec::from_iter(
                pod.spec
                    .all_containers()
                    .filter_map(|container| container.image.parse::<Reference>().ok()),
            );
            for image in release
                .images
                .iter()
                .filter(|image| names.iter().any(|name| name.key() == image.name.key()))
            {
                if !image.platforms.is_empty()
                    && !image
                        .platforms
                        .iter()
                        .any(|platform| platform.architecture == architecture)
                {
                    self.fail(format!("needs {} for {architecture}", image.name.familiar()));
                }
            }
        }
    }

    fn note(&mut self, object: &ApplicationObject, setback: Setback) {
        match setback {
            Setback::Refused(why) => self.fail(format!("refuses {object}: {why}")),
            Setback::Unplaced {
                lack: Some((resource, amount)),
                ..
            } => {
                let amount = match resource.as_str() {
                    "cpu" => format!("{}m", amount.millis()),
                    "memory" | "ephemeral-storage" => {
                        format!("{} MiB", amount.units().unsigned_abs().div_ceil(1 << 20))
                    }
                    _ => amount.units().to_string(),
                };
                self.fail(format!("lacks {amount} of {resource} for {object}"));
            }
            Setback::Unplaced { reason, .. } => self.fail(format!("has no node for {object}: {reason}")),
            Setback::Unfinished => self.doubt(format!("does not finish the rollout of {object} by itself")),
        }
    }
}

impl<'a> Wanted<'a> {
    fn of(object: &Value, namespace: &str, account: &'a User, state: &State) -> Self {
        let text = |pointer: &str| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
        };
        let kind = Object::kind_of(object)
            .or_else(|_| state.catalog().kind_of(object))
            .ok();
        let entry = ApplicationObject {
            group: text("/apiVersion")
                .and_then(|version| version.split_once('/'))
                .unwrap_or_default()
                .0
                .to_owned(),
            kind: text("/kind").unwrap_or_default().to_owned(),
            namespace: if kind.is_none_or(Kind::namespaced) {
                text("/metadata/namespace").unwrap_or(namespace)
            } else {
                ""
            }
            .to_owned(),
            name: text("/metadata/name")
                .or(text("/metadata/generateName"))
                .unwrap_or_default()
                .trim_end_matches('-')
                .to_owned(),
            ..ApplicationObject::default()
        };
        let mut document = object.clone();
        if let Some(metadata) = document.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.insert("name".to_owned(), entry.name.as_str().into());
            metadata.insert("namespace".to_owned(), entry.namespace.as_str().into());
        }
        let hooks = [
            "/metadata/annotations/helm.sh~1hook",
            "/metadata/annotations/argocd.argoproj.io~1hook",
        ];
        let is_hook = hooks.into_iter().any(|pointer| text(pointer).is_some());
        Self {
            document,
            entry,
            kind,
            account,
            is_hook,
        }
    }

    /// What pods need comes before them.
    fn rank(&self) -> u8 {
        match self.kind {
            Some(Kind::Namespace) => 0,
            Some(kind) if !kind.namespaced() => 1,
            Some(Kind::Job | Kind::Pod) => 3,
            Some(Kind::Deployment | Kind::StatefulSet | Kind::DaemonSet) => 4,
            _ => 2,
        }
    }
}

fn account(part: &Part, app: &Application, source: &ApplicationSource) -> User {
    User::of_service_account(&match &part.application {
        Some(child) => ObjectKey::new(&child.key.namespace, &child.account),
        None => ObjectKey::new(&app.metadata.namespace, &source.service_account_name),
    })
}

fn architecture_of(node: &Node) -> String {
    Platform::linux(&node.status.node_info.architecture).architecture
}
