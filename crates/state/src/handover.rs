//! [`Handover`]: whether skep or an installed program does the work of a [`Counterpart`], as `kube-system` records it.

use skep_api::{
    Counterpart, Deployment, IngressClass, Kind, Namespace, ObjectKey, Resource,
    custom::Definition,
    format::COUNTERPARTS_SINCE,
    marks::{HANDED_OVER, SERVED_BY},
    secret_operators::OperatorKind,
};

use crate::{State, StateEvent};

const SYSTEM: &str = "kube-system";

/// Who does the work of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Handover {
    /// skep, until the program runs.
    NotYet,
    /// skep, by the setting `built-in`. The program stays on standby.
    Never,
    /// The program, until this workload is removed.
    To(Kind, ObjectKey),
    /// The program, by the setting `program`, wherever it runs.
    Always,
}

impl Handover {
    /// The setting for [`Self::Never`].
    pub const BUILT_IN: &'static str = "built-in";
    /// The setting for [`Self::Always`].
    pub const PROGRAM: &'static str = "program";

    /// True if the event may change who serves.
    pub fn concerns(event: &StateEvent) -> bool {
        event.kind == Kind::CustomResourceDefinition
            || event.kind == Kind::Namespace && event.key.name == SYSTEM
    }

    /// The entries `PROGRAM=VALUE` of a mark.
    pub fn entries(text: &str) -> impl Iterator<Item = (&str, &str)> {
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        entries.map(|entry| entry.split_once('=').unwrap_or((entry, "")))
    }
}

impl State {
    /// Who does the work of the program.
    pub fn handover(&self, program: Counterpart) -> Handover {
        let Some(record) = self.handover_record() else {
            return self.handover_before_record(program);
        };
        let entry = |text| Handover::entries(text).find(|(name, _)| *name == program.name());
        match self.system_mark(SERVED_BY).and_then(entry) {
            Some((_, Handover::BUILT_IN)) => Handover::Never,
            Some((_, Handover::PROGRAM)) => Handover::Always,
            _ => entry(record)
                .and_then(|(_, workload)| {
                    let (kind, key) = workload.split_once('/')?;
                    let (namespace, name) = key.split_once('/')?;
                    Some(Handover::To(
                        Kind::from_name(kind)?,
                        ObjectKey::new(namespace, name),
                    ))
                })
                .unwrap_or(Handover::NotYet),
        }
    }

    /// True if skep leaves the work to the program.
    pub fn is_handed_over(&self, program: Counterpart) -> bool {
        matches!(self.handover(program), Handover::To(..) | Handover::Always)
    }

    /// The mark [`HANDED_OVER`]; `None` until a leader of its format has decided for the first time.
    pub fn handover_record(&self) -> Option<&str> {
        self.system_mark(HANDED_OVER)
            .filter(|_| self.format() >= COUNTERPARTS_SINCE)
    }

    /// The kind of a secret operator, if skep acts on its objects.
    pub fn served_operator_kind(&self, kind: Kind) -> Option<OperatorKind> {
        OperatorKind::of(kind).filter(|found| !self.is_handed_over(found.program()))
    }

    /// True if the program's own definitions are objects of the cluster.
    pub fn has_definitions_of(&self, program: Counterpart) -> bool {
        let name = program.definition().map(ObjectKey::cluster);
        name.is_some_and(|name| self.object(Kind::CustomResourceDefinition, &name).is_some())
    }

    /// An annotation of `kube-system`, which holds the settings of the cluster.
    pub fn system_mark(&self, key: &str) -> Option<&str> {
        let system = self.get::<Namespace>(&ObjectKey::cluster(SYSTEM))?;
        system.metadata.annotations.get(key).map(String::as_str)
    }

    /// The rules of the formats before the record, which older servers follow too.
    fn handover_before_record(&self, program: Counterpart) -> Handover {
        let is_left = match program {
            Counterpart::CertManager | Counterpart::SnapshotController => return Handover::Never,
            Counterpart::MetalLb => {
                let found = self.list::<Deployment>(None).find(|one| is_metallb(one));
                return found.map_or(Handover::NotYet, |one| Handover::To(Kind::Deployment, one.key()));
            }
            Counterpart::IngressNginx => self.list(None).any(IngressClass::is_of_ingress_nginx),
            Counterpart::ExternalSecrets | Counterpart::SealedSecrets => {
                let kind = program
                    .definition()
                    .and_then(|name| self.catalog().defined_by(name));
                let definition = kind.and_then(|kind| self.catalog().definition(kind));
                definition.map(Definition::is_bundled) == Some(false)
            }
        };
        if is_left {
            Handover::Always
        } else {
            Handover::NotYet
        }
    }
}

/// The first pair of labels is that of MetalLB's manifests, the second that of its charts.
fn is_metallb(deployment: &Deployment) -> bool {
    let labels = &deployment.spec.template.metadata.labels;
    let has = |key: &str, value: &str| labels.get(key).is_some_and(|own| own == value);
    let pairs = [
        ("app", "component"),
        ("app.kubernetes.io/name", "app.kubernetes.io/component"),
    ];
    deployment.spec.replicas > 0
        && pairs
            .into_iter()
            .any(|(name, component)| has(name, "metallb") && has(component, "controller"))
}
