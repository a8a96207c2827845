//! [`Attention`]: a list of findings, each with its remedy.

use std::fmt;

use serde::{Deserialize, Serialize};
use skep_api::{Kind, ObjectKey};

const FINDINGS_MAX: usize = 20;
const PROBLEM_CHARS_MAX: usize = 400;

/// The verdict on a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attention {
    /// The number of findings; 0 if all is well.
    pub total: usize,
    /// The first 20.
    pub findings: Vec<Finding>,
}

/// Something that needs a person.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Finding {
    /// One line that begins with its subject.
    pub problem: String,
    /// The next step.
    pub remedy: String,
    /// The object that it is about; `None` for the servers, and once the finding has left the server.
    #[serde(skip)]
    pub subject: Option<(Kind, ObjectKey)>,
}

impl Attention {
    /// Adds a finding about no object.
    pub fn add(&mut self, problem: impl fmt::Display, remedy: impl fmt::Display) {
        self.push(Finding::new(None, problem, remedy));
    }

    fn push(&mut self, finding: Finding) {
        self.total += 1;
        if self.findings.len() < FINDINGS_MAX {
            self.findings.push(finding);
        }
    }
}

impl FromIterator<Finding> for Attention {
    fn from_iter<I: IntoIterator<Item = Finding>>(findings: I) -> Self {
        let mut attention = Self::default();
        findings.into_iter().for_each(|finding| attention.push(finding));
        attention
    }
}

impl Finding {
    /// Messages come from pods and other programs too, and must not pass for further lines.
    pub fn new(
        subject: Option<(Kind, ObjectKey)>,
        problem: impl fmt::Display,
        remedy: impl fmt::Display,
    ) -> Self {
        let problem = problem.to_string().replace(char::is_control, " ");
        Self {
            problem: problem.chars().take(PROBLEM_CHARS_MAX).collect(),
            remedy: remedy.to_string(),
            subject,
        }
    }
}

impl fmt::Display for Attention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.total == 0 {
            return writeln!(f, "OK: nothing needs attention");
        }
        writeln!(f, "NEEDS ATTENTION ({})", self.total)?;
        for Finding { problem, remedy, .. } in &self.findings {
            writeln!(f, "  {problem}\n    -> {remedy}")?;
        }
        match self.total.saturating_sub(self.findings.len()) {
            0 => Ok(()),
            more => writeln!(f, "  and {more} more"),
        }
    }
}
