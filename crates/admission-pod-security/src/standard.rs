//! [`Standard`]: a level at a version, and the violations of it.

use std::{fmt, str::FromStr};

use skep_api::{PodSpec, SecurityLevel, SecurityVersion};

use crate::{CONTROLS, Control};

/// The controls of later versions are required only where such a version is named: an upgrade must not stop a running workload.
const UNPINNED: SecurityVersion = SecurityVersion(33);

/// A level at a version, written as `restricted:v1.30`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Standard {
    /// Selects the controls.
    pub level: SecurityLevel,
    /// Later controls and allowances do not apply.
    pub version: SecurityVersion,
}

/// A control that a pod fails.
#[derive(Clone, Debug)]
pub struct Violation {
    /// The control.
    pub control: &'static Control,
    /// The offending containers or fields, and what is required of them.
    pub detail: String,
}

impl Standard {
    /// The failed controls, worst first.
    pub fn violations(self, spec: &PodSpec) -> impl Iterator<Item = Violation> {
        self.controls().filter_map(move |control| {
            let detail = (control.check)(spec, self.version)?;
            Some(Violation { control, detail })
        })
    }

    /// With the version of Kubernetes that skep serves in place of `latest`.
    #[must_use]
    pub fn pinned(self) -> Self {
        let version = match self.version {
            SecurityVersion::LATEST => SecurityVersion(skep_api::kubernetes::MINOR),
            named => named,
        };
        Self { version, ..self }
    }

    /// True if no control fails.
    pub fn allows(self, spec: &PodSpec) -> bool {
        self.violations(spec).next().is_none()
    }

    /// All violations as `PodSecurity "baseline:latest": …`, to follow "violates" or "would violate".
    pub fn explain(self, spec: &PodSpec) -> Option<String> {
        let violations: Vec<String> = self.violations(spec).map(|one| one.to_string()).collect();
        (!violations.is_empty()).then(|| format!("PodSecurity \"{self}\": {}", violations.join(", ")))
    }

    /// Changes the spec so that it passes, overriding stated fields.
    pub fn fix(self, spec: &mut PodSpec) {
        for control in self.controls() {
            if (control.check)(spec, self.version).is_some() {
                (control.fix)(spec, self.version);
            }
        }
    }

    fn controls(self) -> impl Iterator<Item = &'static Control> {
        let version = match self.version {
            SecurityVersion::LATEST => UNPINNED,
            named => named,
        };
        CONTROLS
            .iter()
            .filter(move |control| control.level <= self.level && control.since <= version)
    }
}

impl FromStr for Standard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (level, version) = text.split_once(':').unwrap_or((text, "latest"));
        Ok(Self {
            level: level.parse()?,
            version: version.parse()?,
        })
    }
}

impl fmt::Display for Standard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.level, self.version)
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.control.name, self.detail)
    }
}
