//! The arguments of [`plan`](crate::plan).

use std::collections::{BTreeSet, HashMap};

use skep_api::{ApplicationObject, Kind};
use skep_proto::ResourceId;

use crate::{
    Action, Detail, Item, Stage, Step,
    cascade::Cascade,
    dropped::{Dropped, Pruning},
    stack::Scope,
    sync_order::Wave,
};

/// The content of a release.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// In the order of their creation. A stack's namespace comes first.
    pub objects: Vec<Item>,
    /// The manifests whose kinds do not exist yet.
    pub unresolved: Vec<Unresolved>,
    /// In the order of their installation.
    pub charts: Vec<ChartChange>,
    /// All manifests of an application, with those of its charts.
    pub manifests: Vec<serde_json::Value>,
    /// Their entries in the application's list.
    pub entries: Vec<ApplicationObject>,
    /// The files that fill claims of a stack.
    pub copies: Vec<FileCopy>,
}

/// A manifest that is planned only when a chart or an earlier wave has defined its kind.
#[derive(Clone, Debug)]
pub struct Unresolved {
    /// As `kind/name in namespace`.
    pub name: String,
    /// Its waves; none if it follows its chart.
    pub waves: Vec<Wave>,
}

/// The difference between a chart and its Helm release.
#[derive(Clone, Debug)]
pub struct ChartChange {
    /// As `NAMESPACE/RELEASE`.
    pub name: String,
    /// [`Action::Create`], [`Action::Change`] or [`Action::Unchanged`].
    pub action: Action,
    /// The chart's name and version.
    pub chart: String,
    /// True if it gets the remembered values of the site.
    pub has_site_values: bool,
    /// Its objects that change.
    pub parts: Vec<Detail>,
    /// The workloads among them whose pods are replaced, as Helm has rendered them.
    pub restarted: Vec<Item>,
}

/// Files of a project that are copied into a claim.
#[derive(Clone, Debug)]
pub struct FileCopy {
    /// As the Compose file names them.
    pub source: String,
    /// In the stack's namespace.
    pub claim: String,
}

/// The cluster, as far as the release concerns it.
#[derive(Clone, Debug, Default)]
pub struct Live {
    /// For an application, the wanted objects that exist. For a stack, all in its namespace that it may meet.
    pub objects: Vec<Item>,
    /// A stack's pods, and the stored revisions of its workloads.
    pub dependents: Vec<Item>,
    /// The server's answers to dry runs.
    pub trials: HashMap<ResourceId, Trial>,
    /// The objects and Helm releases that an application lists, and the release lacks.
    pub dropped: Vec<Dropped>,
    /// The data that depends on those.
    pub cascade: Cascade,
}

/// The server's answer to a dry run of a write.
#[derive(Clone, Debug)]
pub enum Trial {
    /// It would accept the object.
    Accepted {
        /// [`Action::Create`], [`Action::Change`] or [`Action::Unchanged`].
        action: Action,
        /// True if a workload's template changes.
        replaces_pods: bool,
        /// The changed fields and the warnings.
        details: Vec<Detail>,
    },
    /// It would refuse only changes of immutable fields.
    Immutable,
    /// It would refuse the object, for this reason.
    Refused(String),
}

/// The owner of the objects.
#[derive(Clone, Copy, Debug)]
pub enum Record<'a> {
    /// The application of this name, which lists its objects.
    Application(&'a str),
    /// The stack of this name, whose objects have its label.
    Stack(&'a str),
}

/// The choices of a release.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Where the release comes from.
    pub reuse: Reuse,
    /// False for the deployed release, whose hooks have run.
    pub is_new: bool,
    /// The limits on deletions.
    pub pruning: Pruning,
    /// True if the release waits until it is healthy, and prunes only then.
    pub waits: bool,
    /// The services of a stack that are treated in a special way.
    pub scope: Scope,
    /// True if a backup's data follows a rollback.
    pub restores_data: bool,
    /// True if a stack is removed.
    pub removes: bool,
}

/// The origin of a release: new, from the history, or the deployed one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reuse {
    /// A release that was never applied.
    #[default]
    None,
    /// A release of the history. It restores the objects of charts that Helm takes for unchanged, and leaves existing claims and
    /// definitions as they are: an earlier state of them would lose data.
    Restore,
    /// As `Restore`, in place of a later release. As with Helm, its hooks for upgrades do not run: the data may be newer than they.
    RollBack,
    /// The deployed release. As `Restore`, and a Job that has deleted itself after its end does not run again.
    Repeat,
}

impl Live {
    /// The objects by their ids.
    pub(crate) fn index(&self) -> HashMap<&ResourceId, &Item> {
        self.objects.iter().map(|item| (&item.id, item)).collect()
    }
}

impl Reuse {
    /// True if an existing object of this kind is not written.
    pub fn spares(self, kind: Kind) -> bool {
        match kind {
            Kind::PersistentVolumeClaim | Kind::CustomResourceDefinition => self != Self::None,
            // They are patched instead: applying a shared namespace would remove the labels of other applications.
            Kind::Namespace | Kind::PersistentVolume => self == Self::Repeat,
            _ => false,
        }
    }
}

impl Wanted {
    /// The waves of an application in order; always with the default wave.
    pub fn waves(&self) -> BTreeSet<Wave> {
        let of_objects = self.objects.iter().flat_map(|item| Wave::all_of(&item.object));
        let later = self.unresolved.iter().flat_map(|one| one.waves.iter().copied());
        of_objects.chain(later).chain([Wave::DEFAULT]).collect()
    }
}

impl Step {
    /// Writes a document over the old object, if there is one, as its trial predicts.
    pub(crate) fn write(stage: Stage, new: &Item, old: Option<&Item>, live: &Live) -> Self {
        let mut step = Self::of_document(stage, Action::Create, new, old);
        let trial = live.trials.get(&new.id);
        step.is_tried = trial.is_some();
        match trial {
            Some(Trial::Accepted {
                action,
                replaces_pods,
                details,
            }) => {
                step.action = *action;
                step.details.clone_from(details);
                if *replaces_pods {
                    step.restarts = new.container_names();
                }
            }
            Some(Trial::Refused(why)) => return step.with(Action::Refused, why),
            Some(Trial::Immutable) | None if old.is_some() => step.action = Action::Change,
            Some(Trial::Immutable) | None => {}
        }
        if step.action == Action::Create && new.id.kind == Kind::Job {
            step.action = Action::Run;
            step.old = None;
        }
        step
    }
}
