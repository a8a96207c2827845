//! The part of a rehearsal that runs in the simulator: admission, rights, and room for the rollout.

use skep_access::{Attributes, allows};
use skep_api::{ApplicationObject, Kind, Node, ObjectKey, Pod};
use skep_image_registry::Reference;
use skep_simulator::{Rehearsal, Setback};

use super::{
    Release, Stage,
    play::{Notes, architecture_of},
    wanted::Wanted,
};

impl Notes {
    /// Hooks and Jobs run before the workloads, each beside the old pods. Their own order is not known.
    pub(super) fn roll_out(&mut self, release: &Release, stage: &Stage<'_>, mut changed: Vec<Wanted<'_>>) {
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
