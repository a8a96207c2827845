//! Recognizes content that an application has had: most commits of a repository leave most of its applications as they are.

use skep_api::ReleasePhase;

use super::Record;

impl Record<'_> {
    /// True if the last release has this content, and is deployed.
    pub(crate) fn is_deployed(&self, digest: &str) -> bool {
        self.app.spec.releases.last().is_some_and(|last| {
            last.digest == digest && last.method == self.origin.method && last.phase == ReleasePhase::Deployed
        })
    }

    /// True if one of the releases with this content has worked.
    pub(crate) fn has_deployed(&self, digest: &str) -> bool {
        let has_worked = [ReleasePhase::Deployed, ReleasePhase::Superseded];
        let mut releases = self.app.spec.releases.iter();
        releases.any(|release| release.digest == digest && has_worked.contains(&release.phase))
    }

    /// Fails for the content of the revision that a pull has rejected. A new bundle is made on purpose, and gets its attempt.
    pub(crate) fn check_is_not_rejected(&self, digest: &str) -> Result<(), String> {
        let app = &self.app;
        let is_rejected = app
            .status
            .source
            .as_ref()
            .is_some_and(|status| !status.failure.is_empty())
            && app
                .spec
                .source
                .as_ref()
                .is_some_and(|source| !source.has_bundles());
        match app.spec.releases.iter().rfind(|release| !release.is_rollback()) {
            Some(last) if is_rejected && last.digest == digest && last.phase == ReleasePhase::Failed => {
                Err(format!(
                    "it has the content of release {}, which only {} tries again: {}",
                    last.number,
                    app.command("sync"),
                    last.message
                ))
            }
            _ => Ok(()),
        }
    }
}
