//! How the list of releases changes when one begins or ends. Pure.

use skep_api::{ApplicationRelease, ApplicationSpec, ReleasePhase};

/// Longer causes of a failure are cut.
const MESSAGE_CHARS_MAX: usize = 1000;

/// Adds a release, or takes up the last one if it has the same content. False if that is deployed already.
pub(super) fn push(spec: &mut ApplicationSpec, release: &mut ApplicationRelease) -> bool {
    let last = spec.releases.last();
    release.number = last.map_or(0, |last| last.number);
    match last.filter(|last| last.digest == release.digest && last.method == release.method) {
        Some(last) if last.phase == ReleasePhase::Deployed => return false,
        Some(_) => drop(spec.releases.pop()),
        None => release.number = release.number.saturating_add(1),
    }
    for earlier in spec
        .releases
        .iter_mut()
        .filter(|earlier| earlier.phase == ReleasePhase::Pending)
    {
        (earlier.phase, earlier.message) = (ReleasePhase::Failed, "it was interrupted".to_owned());
    }
    spec.releases.push(release.clone());
    true
}

/// Ends the pending release with this number, if it is still the last.
pub(super) fn conclude(spec: &mut ApplicationSpec, number: i32, failure: Option<&str>) {
    let Some((last, earlier)) = spec.releases.split_last_mut() else {
        return;
    };
    if last.number != number || last.phase != ReleasePhase::Pending {
        return;
    }
    if let Some(cause) = failure {
        (last.phase, last.message) = (
            ReleasePhase::Failed,
            cause.chars().take(MESSAGE_CHARS_MAX).collect(),
        );
        return;
    }
    last.phase = ReleasePhase::Deployed;
    for release in earlier
        .iter_mut()
        .filter(|release| release.phase == ReleasePhase::Deployed)
    {
        release.phase = ReleasePhase::Superseded;
    }
}

/// The releases beyond the limit, except the deployed one.
pub(super) fn surplus(spec: &ApplicationSpec) -> Vec<&ApplicationRelease> {
    let old = spec
        .releases
        .iter()
        .rev()
        .skip(spec.history_limit.unsigned_abs() as usize);
    old.filter(|release| release.phase != ReleasePhase::Deployed)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays installations: a digest, with `!` if it fails and `?` if it is interrupted.
    fn history(steps: &str) -> String {
        let mut spec = ApplicationSpec {
            history_limit: 3,
            ..ApplicationSpec::default()
        };
        for step in steps.split(' ') {
            let mut release = ApplicationRelease {
                digest: step[..1].to_owned(),
                ..ApplicationRelease::default()
            };
            push(&mut spec, &mut release);
            if !step.ends_with('?') {
                conclude(&mut spec, release.number, step.ends_with('!').then_some("no"));
                let gone = Vec::from_iter(surplus(&spec).iter().map(|release| release.number));
                spec.releases.retain(|release| !gone.contains(&release.number));
            }
        }
        let shown = spec
            .releases
            .iter()
            .map(|one| format!("{}{} {:?}", one.number, one.digest, one.phase));
        Vec::from_iter(shown).join(", ")
    }

    #[test]
    fn the_same_content_again_is_the_same_release() {
        assert_eq!(history("a a a!"), "1a Deployed");
        assert_eq!(history("a b? b! b"), "1a Superseded, 2b Deployed");
        assert_eq!(history("a b? a"), "1a Superseded, 2b Failed, 3a Deployed");
    }

    #[test]
    fn failures_do_not_push_the_deployed_release_out() {
        assert_eq!(
            history("a b c! d! e! f!"),
            "2b Deployed, 4d Failed, 5e Failed, 6f Failed"
        );
    }
}
