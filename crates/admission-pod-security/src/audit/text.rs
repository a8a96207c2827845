//! A [`Report`] as text for people.

use std::fmt::{self, Display, Formatter};

use serde_json::json;
use skep_api::NON_ROOT_ID;

use super::{Finding, Report};

impl Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for finding in &self.findings {
            writeln!(f, "{finding}")?;
        }
        if self.omitted > 0 {
            writeln!(
                f,
                "{} more workloads are not shown: choose a namespace with -n",
                self.omitted
            )?;
        }
        writeln!(
            f,
            "Pods that fail {}: {} of {}",
            self.standard, self.failing_pods, self.pods
        )
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self {
            object,
            namespace,
            pods,
            fails,
            ..
        } = self;
        let plural = if *pods == 1 { "" } else { "s" };
        let refused = if self.refused {
            ", and violates the enforced level"
        } else {
            ""
        };
        writeln!(
            f,
            "{object} in {namespace} ({pods} pod{plural}) fails {fails}{refused}"
        )?;
        for violation in &self.violations {
            writeln!(f, "  - {violation}")?;
        }
        self.write_fix(f)
    }
}

impl Finding {
    fn write_fix(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let patch = json!(self.patch).to_string();
        if self.patch.is_empty() {
            writeln!(
                f,
                "  Fix: replace the pods; they are outdated, or changed by a webhook or by skep debug"
            )?;
        } else if self.immutable {
            writeln!(
                f,
                "  Fix: create it again from a manifest with this JSON patch: {patch}"
            )?;
        } else {
            let quoted = patch.replace('\'', r"'\''");
            writeln!(
                f,
                "  Fix: skep patch {} -n {} --type json -p '{quoted}'",
                self.object, self.namespace
            )?;
        }
        if patch.contains("/emptyDir\"") {
            writeln!(
                f,
                "  Caution: the volumes become empty and temporary; move data that must last to a claim"
            )?;
        }
        if patch.contains("limits") || patch.contains("readOnlyRootFilesystem") {
            writeln!(
                f,
                "  Caution: compare the limits with `skep top pods`, and mount a volume wherever the program writes"
            )?;
        }
        if patch.contains(&format!(":{NON_ROOT_ID}")) {
            writeln!(
                f,
                "  If the image has a user of its own, write its id for {NON_ROOT_ID}"
            )?;
        }
        Ok(())
    }
}
