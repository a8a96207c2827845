//! Decides whether a program on trial is kept, from what worked before and what works now. Pure.

use std::{collections::BTreeMap, time::Duration};

use super::{Baseline, Feature, Finding};

/// How long a feature may fail: its process may be starting again, or waiting for a port.
const GRACE: Duration = Duration::from_secs(30);

/// The latest result of a feature's probe.
#[derive(Clone, Debug)]
pub(super) struct Observation {
    pub finding: Finding,
    /// From the first to the last of the failures in a row.
    pub failing_for: Duration,
}

/// The progress of a trial.
#[derive(Clone, Copy, Debug)]
pub(super) struct Progress {
    /// `None` while the daemon is not ready.
    pub ready_for: Option<Duration>,
    pub min_ready: Duration,
    /// True just before the launcher ends the program, which would leave no reason.
    pub is_time_up: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Keep,
    Wait,
    /// The reason continues "the new program".
    GoBack(String),
}

pub(super) fn decide(before: &Baseline, now: &BTreeMap<Feature, Observation>, progress: Progress) -> Verdict {
    // Without a server or a quorum, probes fail through no fault of the program.
    let Some(ready_for) = progress.ready_for else {
        return Verdict::Wait;
    };
    let is_over = |waited: Duration| progress.is_time_up || waited.min(ready_for) >= GRACE;
    let mut waits = ready_for < progress.min_ready;
    for (&feature, observation) in now {
        let has_worked = before.has_worked(feature);
        let may_have_worked = before.may_have_worked(feature);
        let (why, is_final) = match &observation.finding {
            Finding::Broken(why) if may_have_worked => (why.as_str(), is_over(observation.failing_for)),
            Finding::Unavailable(why) if has_worked => (why.as_str(), is_over(observation.failing_for)),
            Finding::Pending if has_worked => ("its probe has not ended in time", progress.is_time_up),
            Finding::Pending if may_have_worked => {
                waits |= !is_over(ready_for);
                continue;
            }
            _ => continue,
        };
        if is_final {
            return Verdict::GoBack(format!("breaks {}: {why}", feature.name()));
        }
        waits = true;
    }
    if waits { Verdict::Wait } else { Verdict::Keep }
}

#[cfg(test)]
mod tests {
    use super::{
        Feature::{Dns, Pulls},
        Finding::{Broken, Pending, Unavailable, Unused, Works},
        Verdict::{GoBack, Keep, Wait},
        *,
    };

    fn probed(worked: &[Feature]) -> Baseline {
        Baseline::Probed(worked.iter().copied().collect())
    }

    fn inferred(worked: &[Feature]) -> Baseline {
        Baseline::Inferred(worked.iter().copied().collect())
    }

    fn ready_for(seconds: u64) -> Progress {
        Progress {
            ready_for: Some(Duration::from_secs(seconds)),
            min_ready: Duration::from_secs(10),
            is_time_up: false,
        }
    }

    fn time_up() -> Progress {
        Progress {
            is_time_up: true,
            ..ready_for(12)
        }
    }

    /// DNS works, and pulls have had this finding for so many seconds.
    fn verdict(before: &Baseline, (finding, seconds): (Finding, u64), progress: Progress) -> Verdict {
        let observed = |finding| Observation {
            finding,
            failing_for: Duration::from_secs(seconds),
        };
        let now = [(Pulls, observed(finding)), (Dns, observed(Works))];
        decide(before, &now.into(), progress)
    }

    fn broken() -> Finding {
        Broken("it crashes".to_owned())
    }

    fn unavailable() -> Finding {
        Unavailable("no git".to_owned())
    }

    #[test]
    fn a_sound_program_is_kept_once_it_has_stayed_ready() {
        for finding in [Works, Unused] {
            let before = probed(&[Pulls, Dns]);
            assert_eq!(verdict(&before, (finding.clone(), 0), ready_for(9)), Wait);
            assert_eq!(verdict(&before, (finding, 0), ready_for(10)), Keep);
        }
    }

    #[test]
    fn a_feature_that_worked_and_keeps_failing_is_named() {
        for before in [probed(&[Pulls]), inferred(&[Pulls])] {
            for (finding, reason) in [
                (broken(), "breaks pulls: it crashes"),
                (unavailable(), "breaks pulls: no git"),
            ] {
                let back = GoBack(reason.to_owned());
                assert_eq!(verdict(&before, (finding.clone(), 29), ready_for(99)), Wait);
                assert_eq!(verdict(&before, (finding.clone(), 30), ready_for(99)), back);
                assert_eq!(verdict(&before, (finding, 1), time_up()), back);
            }
        }
    }

    #[test]
    fn a_feature_that_did_not_work_before_holds_nothing_up() {
        for finding in [broken(), unavailable(), Pending] {
            assert_eq!(verdict(&probed(&[Dns]), (finding, 99), ready_for(10)), Keep);
        }
    }

    #[test]
    fn without_evidence_only_the_programs_own_fault_counts() {
        let before = inferred(&[]);
        assert_eq!(verdict(&before, (unavailable(), 99), ready_for(99)), Keep);
        assert_eq!(
            verdict(&before, (broken(), 99), ready_for(99)),
            GoBack("breaks pulls: it crashes".to_owned())
        );
        assert_eq!(verdict(&before, (Pending, 0), ready_for(29)), Wait);
        assert_eq!(verdict(&before, (Pending, 0), ready_for(30)), Keep);
        assert_eq!(verdict(&before, (Pending, 0), time_up()), Keep);
    }

    #[test]
    fn a_slow_probe_of_a_feature_that_worked_has_the_whole_trial() {
        let before = probed(&[Pulls]);
        assert_eq!(verdict(&before, (Pending, 0), ready_for(999)), Wait);
        assert_eq!(
            verdict(&before, (Pending, 0), time_up()),
            GoBack("breaks pulls: its probe has not ended in time".to_owned())
        );
    }

    #[test]
    fn failures_during_an_outage_do_not_count() {
        let before = probed(&[Pulls]);
        let outage = Progress {
            ready_for: None,
            ..time_up()
        };
        assert_eq!(verdict(&before, (broken(), 99), outage), Wait);
        assert_eq!(verdict(&before, (broken(), 99), ready_for(11)), Wait);
    }
}
