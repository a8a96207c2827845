//! [`Plan`] and its [`Step`]s.

use std::{collections::BTreeSet, fmt};

use serde::Serialize;
use skep_api::Kind;
use skep_proto::ResourceId;

use crate::{Data, Item, sync_order::Wave};

/// The steps of a release or a removal, in their order.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The name of the application or the stack; empty for a plan that only prunes.
    pub owner: String,
    /// The words in which it is printed.
    pub vocabulary: Vocabulary,
    /// A step begins when all steps of earlier batches have ended.
    pub steps: Vec<Step>,
    /// What a person should know beside the steps.
    pub notes: Vec<Note>,
}

/// The words for the objects of a plan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Vocabulary {
    /// Services, volumes and ports.
    #[default]
    Compose,
    /// Kinds and names.
    Kubernetes,
}

/// One action on one object.
#[derive(Clone, Debug)]
pub struct Step {
    /// The part of the release that it belongs to.
    pub stage: Stage,
    /// Consecutive steps with the same number may run at once.
    pub batch: usize,
    /// What is done.
    pub action: Action,
    /// What it is done to.
    pub target: Target,
    /// The document to write.
    pub new: Option<Item>,
    /// The object that the plan has seen. A deletion names its uid, and so spares a successor.
    pub old: Option<Item>,
    /// The containers that end, or are replaced.
    pub restarts: Vec<String>,
    /// The data that these containers, or the new ones, may write to.
    pub data: Vec<Data>,
    /// Names the data that is lost.
    pub erases: Vec<String>,
    /// Why an object is kept or refused; the source of a copy or a chart.
    pub reason: String,
    /// The consent with which a kept object would be deleted. The reason names its flag, and a page has a control for it.
    pub awaits: Option<Consent>,
    /// Fields, warnings, and the objects of a chart.
    pub details: Vec<Detail>,
    /// True for an object that only serves another one, and that the words of Compose have no name for.
    pub is_minor: bool,
    /// True if the server has predicted the write.
    pub is_tried: bool,
}

/// The parts of a release, which the executor may separate by steps of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Before the release is recorded, as its record is in one of them.
    Namespaces,
    /// Ends the dropped workloads that the release would compete with.
    Predecessors,
    /// Writes. A stack has only the default wave; those of `SyncFail` run only after a failure.
    Wave(Wave),
    /// Deletes the dropped objects that could keep the release from getting healthy.
    Obstacles,
    /// Waits for the workloads.
    Health,
    /// Deletes the other dropped objects.
    Cleanup,
    /// Deletes the volumes of a stack, once nothing uses them.
    Volumes,
}

/// The verb of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// Deletes a workload, and waits until its pods have ended.
    Stop,
    /// Writes a new object.
    Create,
    /// Writes an existing object.
    Change,
    /// Writes an object again, which is predicted to change nothing.
    Unchanged,
    /// Deletes an object that cannot be changed, waits until it is gone, and creates the new one.
    Replace,
    /// Creates a Job or a hook's Pod, in place of the old one if there is one.
    Run,
    /// Copies files into a claim.
    Copy,
    /// Starts a service that is stopped or has ended.
    Start,
    /// Replaces the pods of an unchanged service.
    Restart,
    /// Waits until the target is healthy or complete.
    Wait,
    /// Deletes an object.
    Delete,
    /// Leaves an object alone.
    Keep,
    /// The server would refuse the write, so the plan cannot be carried out.
    Refused,
}

/// A deletion that needs the user's word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Consent {
    /// Of data.
    DeleteClaims,
    /// Of a definition, with all its objects.
    DeleteDefinitions,
}

/// The object of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// An object of the API.
    Object(ResourceId),
    /// A Helm release.
    Chart {
        /// As `NAMESPACE/NAME`.
        name: String,
        /// True if it gets the remembered values of the site.
        has_site_values: bool,
    },
    /// An object that is known only by this name.
    Named(String),
    /// All objects of a wave.
    Wave(Wave),
}

/// A line below a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Detail {
    /// A changed field, with its values as JSON; empty where there is none.
    Field {
        /// Its path.
        field: String,
        /// The live value.
        before: String,
        /// The new value.
        after: String,
    },
    /// A warning of the server.
    Warning(String),
    /// An object of a chart.
    Part {
        /// Create, change or delete.
        action: Action,
        /// Its kind and name.
        name: String,
    },
}

/// A remark on a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// A service that the files no longer have, and that is not removed.
    Orphan(String),
    /// A dropped workload that stays, and writes to the data of one that the release adds.
    TwoWriters {
        /// The one that stays.
        old: String,
        /// The one that is added.
        new: String,
        /// Their common data.
        data: Data,
    },
    /// A rollback does not bring this data back.
    DataStays(Vec<Data>),
    /// Lines from outside the plan, such as the scheduler's forecast.
    Text(String),
}

/// The reason why there is no plan.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The settings of an existing volume would change.
    #[error(
        "{volume} has other settings, and may hold data: give the volume another name, or erase it with `skep stack down --volumes {stack}`"
    )]
    OtherStorage {
        /// The claim, class or PersistentVolume.
        volume: ResourceId,
        /// Its stack.
        stack: String,
    },
    /// An object has the name of a wanted one.
    #[error(
        "{object} in namespace {stack} is not part of the stack: delete it, or choose another name for the stack"
    )]
    Foreign {
        /// The object.
        object: ResourceId,
        /// The stack.
        stack: String,
    },
    /// The server would refuse an object.
    #[error("no manifest was applied, because the cluster would refuse one: {0}")]
    Server(String),
}

impl Plan {
    /// The steps of a stage.
    pub fn stage(&self, stage: Stage) -> impl Iterator<Item = &Step> {
        self.steps.iter().filter(move |step| step.stage == stage)
    }

    /// The steps that change the cluster.
    pub fn changes(&self) -> impl Iterator<Item = &Step> {
        let is_idle = |action| matches!(action, Action::Unchanged | Action::Keep | Action::Wait);
        self.steps.iter().filter(move |step| !is_idle(step.action))
    }

    /// The documents whose writes the server could predict, and has not; each once.
    pub fn untried(&self) -> Vec<&Item> {
        let mut seen = std::collections::HashSet::new();
        let steps = self
            .steps
            .iter()
            .filter(|step| step.can_be_tried() && !step.is_tried);
        let items = steps.filter_map(|step| step.new.as_ref());
        items.filter(|item| seen.insert(&item.id)).collect()
    }

    /// # Errors
    /// If the server would refuse an object.
    pub fn check(&self) -> Result<(), Refusal> {
        match self.steps.iter().find(|step| step.action == Action::Refused) {
            Some(step) => Err(Refusal::Server(step.reason.clone())),
            None => Ok(()),
        }
    }

    /// Adds steps that run one after the other.
    pub(crate) fn in_turn(&mut self, steps: impl IntoIterator<Item = Step>) {
        steps.into_iter().for_each(|step| self.together([step]));
    }

    /// Adds steps that may run at once.
    pub(crate) fn together(&mut self, steps: impl IntoIterator<Item = Step>) {
        let batch = self.steps.last().map_or(0, |last| last.batch + 1);
        self.steps
            .extend(steps.into_iter().map(|step| Step { batch, ..step }));
    }

    /// Notes each of the workloads that `stay` which writes to the data of a new one.
    pub(crate) fn note_second_writers<'a>(&mut self, stay: impl IntoIterator<Item = &'a Item>) {
        for old in stay {
            let held = Data::of(old);
            for step in self.steps.iter().filter(|step| step.action == Action::Create) {
                let shared = step
                    .data
                    .iter()
                    .find(|data| held.iter().any(|own| own.overlaps(data)));
                if let Some((data, new)) = shared.zip(step.new.as_ref()) {
                    self.notes.push(Note::TwoWriters {
                        old: old.id.name.clone(),
                        new: new.id.name.clone(),
                        data: data.clone(),
                    });
                }
            }
        }
    }

    pub(crate) fn note_that_data_stays(&mut self) {
        let data = BTreeSet::from_iter(self.steps.iter().flat_map(|step| step.data.iter().cloned()));
        if !data.is_empty() {
            self.notes.push(Note::DataStays(data.into_iter().collect()));
        }
    }
}

impl Step {
    pub(crate) fn new(stage: Stage, action: Action, target: Target) -> Self {
        Self {
            stage,
            batch: 0,
            action,
            target,
            new: None,
            old: None,
            restarts: Vec::new(),
            data: Vec::new(),
            erases: Vec::new(),
            reason: String::new(),
            awaits: None,
            details: Vec::new(),
            is_minor: false,
            is_tried: false,
        }
    }

    /// A step on an existing object.
    pub(crate) fn on(stage: Stage, action: Action, old: &Item) -> Self {
        let ends_pods = matches!(action, Action::Stop | Action::Delete | Action::Restart);
        Self {
            old: Some(old.clone()),
            restarts: if ends_pods {
                old.container_names()
            } else {
                Vec::new()
            },
            data: Data::of(old),
            ..Self::new(stage, action, Target::Object(old.id.clone()))
        }
    }

    /// Deletes the old object, and creates the new one.
    pub(crate) fn replace(stage: Stage, new: &Item, old: &Item) -> Self {
        let runs = matches!(new.id.kind, Kind::Job | Kind::Pod);
        let action = if runs { Action::Run } else { Action::Replace };
        Self {
            restarts: old.container_names(),
            ..Self::of_document(stage, action, new, Some(old))
        }
    }

    pub(crate) fn of_document(stage: Stage, action: Action, new: &Item, old: Option<&Item>) -> Self {
        Self {
            new: Some(new.clone()),
            old: old.cloned(),
            data: Data::of(new),
            ..Self::new(stage, action, Target::Object(new.id.clone()))
        }
    }

    pub(crate) fn with(self, action: Action, reason: impl fmt::Display) -> Self {
        Self {
            action,
            reason: reason.to_string(),
            ..self
        }
    }

    /// The document, if the step sends one to the server.
    pub fn written(&self) -> Option<&Item> {
        use Action::{Change, Create, Refused, Replace, Run, Unchanged};
        let writes = matches!(self.action, Create | Change | Unchanged | Replace | Run | Refused);
        self.new.as_ref().filter(|_| writes)
    }

    /// The object that has to be gone before the document is written.
    pub fn replaced(&self) -> Option<&Item> {
        let replaces = matches!(self.action, Action::Replace | Action::Run);
        self.old.as_ref().filter(|_| replaces)
    }

    /// The server cannot try a replacement while the old object exists. A hook for failures may need objects that do not exist yet.
    fn can_be_tried(&self) -> bool {
        self.written().is_some() && self.replaced().is_none() && !self.stage.follows_failure()
    }

    /// True if the written object has replaced pods against the plan: somebody has changed it meanwhile.
    pub fn restarts_unplanned(&self, written: &serde_json::Value) -> bool {
        let is_calm = self.is_tried && self.restarts.is_empty() && self.replaced().is_none();
        let old = self
            .old
            .as_ref()
            .filter(|old| is_calm && old.template().is_some());
        old.is_some_and(|old| old.has_other_template(written))
    }
}

impl Stage {
    /// True for the hooks that run only after a failure.
    pub fn follows_failure(self) -> bool {
        matches!(self, Self::Wave(wave) if wave.phase == crate::sync_order::Phase::SyncFail)
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Orphan(name) => write!(f, "service {name} is not in the files, and keeps running"),
            Self::TwoWriters { old, new, data } => write!(
                f,
                "{old} keeps running, so both it and {new} write to {data}: if {new} takes its place, remove {old} with this release"
            ),
            Self::DataStays(data) => write!(
                f,
                "The data stays as the later release has left it: {}",
                Vec::from_iter(data.iter().map(Data::to_string)).join(", ")
            ),
            Self::Text(text) => f.write_str(text),
        }
    }
}

impl Note {
    /// The flag that changes it. A page has a control in its place.
    pub fn hint(&self) -> Option<&'static str> {
        matches!(self, Self::Orphan(_)).then_some("--remove-orphans removes it")
    }

    /// True if it names a danger.
    pub fn is_warning(&self) -> bool {
        matches!(self, Self::Orphan(_) | Self::TwoWriters { .. })
    }
}
