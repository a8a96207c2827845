//! The order of manifests by Argo CD's sync waves and hooks, and by Helm's hooks as Argo CD maps them.

use std::{collections::BTreeMap, fmt};

use serde_json::Value;
use skep_api::{Application, Kind, Object, ObjectKey, Resource};
use skep_proto::Header;

/// Argo CD's annotation for the phases of a hook.
pub const ARGO_HOOK: &str = "argocd.argoproj.io/hook";
/// Argo CD's annotation for options.
pub const ARGO_OPTIONS: &str = "argocd.argoproj.io/sync-options";
/// Argo CD's annotation for the number of a wave.
pub const ARGO_WAVE: &str = "argocd.argoproj.io/sync-wave";
/// Helm's annotation for the events of a hook.
pub const HELM_HOOK: &str = "helm.sh/hook";

/// The values of the two hook annotations that are part of a release.
const EVENTS: [(Phase, &[&str]); 4] = [
    (Phase::PreSync, &["PreSync", "pre-install", "pre-upgrade"]),
    (Phase::Sync, &["Sync"]),
    (Phase::PostSync, &["PostSync", "post-install", "post-upgrade"]),
    (Phase::SyncFail, &["SyncFail"]),
];

/// With its suffix, a generated name fits into a label, as that of a Job has to.
const PREFIX_CHARS_MAX: usize = 55;
const SUFFIX_CHARS: usize = 8;

/// The parts of a release, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// Before the ordinary objects.
    PreSync,
    /// With them.
    Sync,
    /// Once they are healthy.
    PostSync,
    /// Only after a failure.
    SyncFail,
}

/// The objects of one wave are applied together, and are healthy before the next wave begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Wave {
    /// Orders before the number.
    pub phase: Phase,
    /// May be negative.
    pub number: i64,
}

/// The annotations of a hook.
#[derive(Debug)]
pub struct Hook {
    phases: Vec<Phase>,
    /// True for a Job or a Pod, whose end is awaited.
    pub runs: bool,
    /// True if the object of an earlier release is deleted first.
    pub is_recreated: bool,
    /// True if a release that succeeds deletes it.
    pub is_deleted_on_success: bool,
    /// True if a release that fails deletes it.
    pub is_deleted_on_failure: bool,
}

impl Wave {
    /// That of manifests without annotations, and of charts.
    pub const DEFAULT: Self = Self {
        phase: Phase::Sync,
        number: 0,
    };

    /// The waves of a manifest, in order. Only a hook can have more than one.
    pub fn all_of(manifest: &Value) -> Vec<Self> {
        let stated = |key| Header::of(manifest).annotation(key)?.parse::<i64>().ok();
        let number = stated(ARGO_WAVE)
            .or_else(|| stated("helm.sh/hook-weight"))
            .unwrap_or(0);
        let phases = Hook::of(manifest).map_or_else(|| vec![Phase::Sync], |hook| hook.phases);
        phases.into_iter().map(|phase| Self { phase, number }).collect()
    }

    /// The earliest wave of a manifest.
    pub fn first_of(manifest: &Value) -> Self {
        Self::all_of(manifest)[0]
    }

    /// True if the manifest is applied in this wave.
    pub fn has(self, manifest: &Value) -> bool {
        Self::all_of(manifest).contains(&self)
    }
}

impl fmt::Display for Wave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.phase {
            Phase::Sync => write!(f, "wave {}", self.number),
            phase => write!(f, "{phase:?} wave {}", self.number),
        }
    }
}

impl Hook {
    /// `None` for an ordinary object, and for a hook that is no part of a release.
    pub fn of(manifest: &Value) -> Option<Self> {
        let (_, stated) = hook_annotation(manifest)?;
        let events = EVENTS
            .iter()
            .filter(|(_, events)| events.iter().any(|event| lists(stated, event)));
        let phases = Vec::from_iter(events.map(|(phase, _)| *phase));
        let annotation = |key| Header::of(manifest).annotation(key).unwrap_or_default();
        let has_policy = |argo, helm| {
            lists(annotation("argocd.argoproj.io/hook-delete-policy"), argo)
                || lists(annotation("helm.sh/hook-delete-policy"), helm)
        };
        let is_deleted_on_success = has_policy("HookSucceeded", "hook-succeeded");
        let is_deleted_on_failure = has_policy("HookFailed", "hook-failed");
        // A Job that its success deletes is left over from a release that has not succeeded.
        let is_recreated = has_policy("BeforeHookCreation", "before-hook-creation")
            || is_deleted_on_success
            || !is_deleted_on_failure
            || manifest["metadata"]["generateName"].is_string();
        (!phases.is_empty()).then_some(Self {
            phases,
            runs: is_of(manifest, Kind::Job) || is_of(manifest, Kind::Pod),
            is_recreated,
            is_deleted_on_success,
            is_deleted_on_failure,
        })
    }

    /// True if a release that has succeeded does not leave the object behind.
    fn is_temporary(&self) -> bool {
        self.is_deleted_on_success || self.phases == [Phase::SyncFail]
    }
}

/// True for a hook that a successful release does not leave behind.
pub fn is_temporary(manifest: &Value) -> bool {
    Hook::of(manifest).is_some_and(|hook| hook.is_temporary())
}

/// True for a hook that only a new release applies: it has no drift, and is not restored.
pub fn is_applied_once(manifest: &Value) -> bool {
    Hook::of(manifest).is_some_and(|hook| hook.runs || hook.is_temporary())
}

/// True for a hook, and for an object outside the default wave.
pub fn is_ordered(manifest: &Value) -> bool {
    Hook::of(manifest).is_some() || Wave::first_of(manifest) != Wave::DEFAULT
}

/// True for a custom object which says that an earlier wave may define its kind.
pub fn skips_dry_run(manifest: &Value) -> bool {
    let options = Header::of(manifest).annotation(ARGO_OPTIONS);
    options.is_some_and(|options| lists(options, "SkipDryRunOnMissingResource=true"))
        && !Object::kind_of(manifest).is_ok_and(|kind| !kind.is_custom() && is_of(manifest, kind))
}

/// Names a hook that has only `generateName`. The name follows from the manifest, so that it can be listed before the object exists,
/// and a resumed release finds the object. `digest` gives SHA-256 in hexadecimal.
pub fn generate_name(manifest: &mut Value, digest: fn(&[u8]) -> String) {
    if let Some(prefix) = manifest["metadata"]["generateName"].as_str()
        && Header::of(manifest).name().is_empty()
        && Hook::of(manifest).is_some()
    {
        let mut name = String::from_iter(prefix.chars().take(PREFIX_CHARS_MAX));
        name += &digest(manifest.to_string().as_bytes())[..SUFFIX_CHARS];
        manifest["metadata"]["name"] = name.into();
    }
}

/// For each application, the length of its longest chain of dependencies among these. A cycle ends at their number.
pub fn dependency_depths(apps: &[Application]) -> BTreeMap<ObjectKey, usize> {
    let mut depths = BTreeMap::from_iter(apps.iter().map(|app| (app.key(), 0)));
    for _ in apps {
        let depth = |app: &Application| {
            let below = app.dependencies().filter_map(|key| depths.get(&key).copied());
            (app.key(), below.max().map_or(0, |below: usize| below + 1))
        };
        let next = BTreeMap::from_iter(apps.iter().map(depth));
        if next == depths {
            break;
        }
        depths = next;
    }
    depths
}

/// The key and the value. Argo CD's own annotation goes before Helm's.
pub fn hook_annotation(object: &Value) -> Option<(&'static str, &str)> {
    [ARGO_HOOK, HELM_HOOK].into_iter().find_map(|key| {
        let events = Header::of(object).annotation(key)?;
        (!events.is_empty()).then_some((key, events))
    })
}

/// True if a list with commas has the word.
pub fn lists(list: &str, word: &str) -> bool {
    list.split(',').any(|item| item.trim().eq_ignore_ascii_case(word))
}

/// True if the manifest has this kind and its group.
pub fn is_of(manifest: &Value, kind: Kind) -> bool {
    let header = Header::of(manifest);
    header.kind() == kind.as_str() && header.group() == kind.group()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn annotations_place_a_manifest_in_its_waves() {
        for (annotations, expected) in [
            (json!({}), "wave 0"),
            (json!({ARGO_WAVE: "-2", "helm.sh/hook-weight": "5"}), "wave -2"),
            (
                json!({ARGO_HOOK: "PostSync, PreSync"}),
                "PreSync wave 0, PostSync wave 0",
            ),
            (
                json!({HELM_HOOK: "pre-install,pre-upgrade", "helm.sh/hook-weight": "5"}),
                "PreSync wave 5",
            ),
            (json!({HELM_HOOK: "pre-install", ARGO_HOOK: "Sync"}), "wave 0"),
            (json!({HELM_HOOK: "crd-install", ARGO_WAVE: "soon"}), "wave 0"),
        ] {
            let waves = Wave::all_of(&json!({"metadata": {"annotations": annotations}}));
            assert_eq!(
                Vec::from_iter(waves.iter().map(Wave::to_string)).join(", "),
                expected
            );
        }
    }

    #[test]
    fn generated_names_are_stable_distinct_and_short() {
        let name = |phase: &str| {
            let mut hook =
                json!({"metadata": {"generateName": "a".repeat(70), "annotations": {ARGO_HOOK: phase}}});
            generate_name(&mut hook, |bytes| {
                format!("{:016x}", skep_api::hash::fnv(&[bytes]))
            });
            Header::of(&hook).name().to_owned()
        };
        assert_eq!(name("PreSync"), name("PreSync"));
        assert_ne!(name("PreSync"), name("PostSync"));
        assert_eq!(name("PreSync").len(), 63);
    }
}
