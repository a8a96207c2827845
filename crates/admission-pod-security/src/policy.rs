//! [`Policy`]: the standards of a namespace, from its labels and the cluster's configuration.

use skep_api::marks::HARDEN;
use skep_api::{
    Namespace, ObjectKey, PodSecurityConfiguration, PodSecurityConfigurationSpec, SecurityLevel,
    SecurityVersion, StringMap,
};
use skep_state::State;

use crate::{Standard, strict};

const PREFIX: &str = "pod-security.kubernetes.io/";
/// The standard of each mode. The default allows everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Violations are refused.
    pub enforce: Standard,
    /// Violations are warnings to the author.
    pub warn: Standard,
    /// Violations are noted in the audit log.
    pub audit: Standard,
    /// Missing fields are filled in.
    pub harden: bool,
    /// So are a read-only root file system and limits.
    pub is_strict: bool,
    /// `namespace` or `user`, if one of them is exempt.
    pub exemption: Option<&'static str>,
}

impl Policy {
    /// The policy for a pod that `user` writes; `None` stands for a controller.
    pub fn of(state: &State, namespace: &str, user: Option<&str>) -> Self {
        let exempt = configuration(state).map_or(&[][..], |spec| &spec.exemptions.usernames);
        if exempt.iter().any(|name| Some(name.as_str()) == user) {
            return Self::exempt("user");
        }
        let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
        namespace.map_or_else(
            || Self::of_cluster(state),
            |namespace| Self::of_namespace(state, namespace),
        )
    }

    /// The policy of a namespace, which need not be stored yet.
    pub fn of_namespace(state: &State, namespace: &Namespace) -> Self {
        Self::under(configuration(state), namespace)
    }

    /// The policy that a namespace has under this configuration.
    pub fn under(configuration: Option<&PodSecurityConfigurationSpec>, namespace: &Namespace) -> Self {
        let meta = &namespace.metadata;
        if configuration.is_some_and(|spec| spec.exemptions.namespaces.contains(&meta.name)) {
            return Self::exempt("namespace");
        }
        configuration.map_or_default(Self::from).with_labels(&meta.labels)
    }

    fn of_cluster(state: &State) -> Self {
        configuration(state).map_or_default(Self::from)
    }

    fn exempt(reason: &'static str) -> Self {
        Self {
            exemption: Some(reason),
            ..Self::default()
        }
    }

    /// An unknown level, stored before labels were validated, fails closed for `enforce` only.
    fn with_labels(mut self, labels: &StringMap) -> Self {
        for (name, value) in labels {
            match name.strip_prefix(PREFIX) {
                Some("enforce") => self.enforce.level = value.parse().unwrap_or(SecurityLevel::Restricted),
                Some("warn") => self.warn.level = value.parse().unwrap_or_default(),
                Some("audit") => self.audit.level = value.parse().unwrap_or_default(),
                Some("enforce-version") => self.enforce.version = version(value),
                Some("warn-version") => self.warn.version = version(value),
                Some("audit-version") => self.audit.version = version(value),
                None if name == HARDEN && value == strict::NAME => {
                    self.harden = true;
                    self.is_strict = true;
                }
                None if name == HARDEN => self.harden = value.parse().unwrap_or(self.harden),
                _ => {}
            }
        }
        self
    }
}

impl Default for Policy {
    fn default() -> Self {
        Self::from(&PodSecurityConfigurationSpec::default())
    }
}

impl From<&PodSecurityConfigurationSpec> for Policy {
    fn from(spec: &PodSecurityConfigurationSpec) -> Self {
        let standard = |level, text: &str| Standard {
            level,
            version: version(text),
        };
        Self {
            enforce: standard(spec.enforce, &spec.enforce_version),
            warn: standard(spec.warn, &spec.warn_version),
            audit: standard(spec.audit, &spec.audit_version),
            harden: spec.harden,
            is_strict: false,
            exemption: None,
        }
    }
}

/// Warnings about labels of a namespace that do not have the effect that their author expects.
pub fn ineffective_labels(state: &State, namespace: &Namespace) -> Vec<String> {
    let is_exempt = Policy::of_namespace(state, namespace).exemption.is_some();
    let problem = |name: &str, value: &str| match name.strip_prefix(PREFIX) {
        None if name != HARDEN => None,
        _ if is_exempt => {
            Some("has no effect: the PodSecurityConfiguration exempts this namespace".to_owned())
        }
        None if value == strict::NAME => None,
        None => value
            .parse::<bool>()
            .is_err()
            .then(|| format!("`{value}` has no effect: write \"true\", \"strict\" or \"false\"")),
        Some("enforce" | "warn" | "audit") => None,
        Some("enforce-version" | "warn-version" | "audit-version") => value
            .parse::<SecurityVersion>()
            .err()
            .map(|why| format!("{why}; latest applies")),
        Some(_) => Some("has no effect: the modes are enforce, warn and audit".to_owned()),
    };
    let meta = &namespace.metadata;
    let misplaced = meta
        .annotations
        .keys()
        .filter(|name| name.starts_with(PREFIX) || *name == HARDEN);
    meta.labels
        .iter()
        .filter_map(|(name, value)| Some(format!("metadata.labels[{name}]: {}", problem(name, value)?)))
        .chain(misplaced.map(|name| format!("metadata.annotations[{name}]: has no effect: make it a label")))
        .collect()
}

fn configuration(state: &State) -> Option<&PodSecurityConfigurationSpec> {
    state
        .list::<PodSecurityConfiguration>(None)
        .next()
        .map(|one| &one.spec)
}

fn version(text: &str) -> SecurityVersion {
    text.parse().unwrap_or(SecurityVersion::LATEST)
}
