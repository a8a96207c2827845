//! [`Attention`]: the verdict as clients get it.

use std::fmt;

use serde::{Deserialize, Serialize};
use skep_api::{Time, duration::human};
use skep_observe_metrics::Summary;

use crate::Finding;

const FINDINGS_MAX: usize = 20;

/// The answer to `skep status`. `Display` gives the text for people.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// `None` from a server of an earlier release.
    #[serde(default)]
    pub attention: Option<Attention>,
    /// The cluster at a glance.
    #[serde(flatten)]
    pub summary: Summary,
}

/// The verdict on a cluster or a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attention {
    /// The number of findings that are not silenced; 0 if all is well.
    pub total: usize,
    /// The first 20 of them.
    pub findings: Vec<Finding>,
    /// The first 20 that are silenced.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub silenced: Vec<Finding>,
    /// By the clock that dates the findings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
}

impl Attention {
    /// The verdict with these findings.
    pub fn of(findings: impl IntoIterator<Item = Finding>, now: Time) -> Self {
        let mut attention = Self {
            time: Some(now.whole_secs()),
            ..Self::default()
        };
        findings.into_iter().for_each(|finding| attention.push(finding));
        attention
    }

    /// Adds a finding at the end.
    pub fn push(&mut self, finding: Finding) {
        let list = if finding.silenced_until.is_some() {
            &mut self.silenced
        } else {
            self.total += 1;
            &mut self.findings
        };
        if list.len() < FINDINGS_MAX {
            list.push(finding);
        }
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, finding: &Finding) -> fmt::Result {
        writeln!(f, "  {}\n    -> {}", finding.problem, finding.remedy)?;
        if finding.code.is_empty() {
            return Ok(());
        }
        write!(
            f,
            "       {} {}, {}",
            finding.code, finding.subject, finding.severity
        )?;
        if let Some((now, since)) = self.time.zip(finding.since) {
            write!(f, ", for {}", human(now.since(since)))?;
        }
        writeln!(f)
    }
}

impl fmt::Display for Attention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.total {
            0 => writeln!(f, "OK: nothing needs attention")?,
            total => writeln!(f, "NEEDS ATTENTION ({total})")?,
        }
        self.findings
            .iter()
            .try_for_each(|finding| self.write(f, finding))?;
        if self.total > self.findings.len() {
            writeln!(f, "  and {} more", self.total - self.findings.len())?;
        }
        for finding in &self.silenced {
            let left = finding.silenced_until.zip(self.time);
            let left = left.map_or_default(|(until, now)| until.since(now));
            writeln!(f, "  silenced for {}: {}", human(left), finding.problem)?;
        }
        Ok(())
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(attention) = &self.attention {
            writeln!(f, "{attention}")?;
        }
        self.summary.fmt(f)
    }
}
