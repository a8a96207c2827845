//! The site's files on a channel's stick.

use std::{fs, io::ErrorKind, path::Path, time::Duration};

use anyhow::{Context as _, ensure};
use skep_deploy_fleet::channel::{RESULT_BYTES_MAX, stick::read_at_most};
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Answer, SiteWork},
};
use skep_image_registry::digest_of;
use skep_sys::file::{self, Durability, Mode};

use super::stored;
use crate::source::directory::{answer_on_stick, is_absent, stick};

/// A file whose content is the same is written again after this time, for its date.
const REFRESH: Duration = Duration::from_mins(10);

/// `None` while there is no stick for this site.
pub(super) fn answer(spec: &PullSpec) -> anyhow::Result<Option<Answer>> {
    let offer = stick(spec).offer();
    let revision = match read_at_most(&offer, 4096) {
        Err(error) if is_absent(&error) => return Ok(None),
        bytes => bytes.with_context(|| format!("cannot read {}", offer.display()))?,
    };
    let revision = String::from_utf8_lossy(&revision).trim().to_owned();
    Ok(Some(Answer {
        revision,
        ..answer_on_stick(spec)
    }))
}

/// The key to encrypt for. The first stick has fixed it: a later one may have been at another site.
pub(super) fn recipient<'a>(work: &SiteWork, answer: &'a Answer) -> anyhow::Result<&'a str> {
    ensure!(
        !answer.recipient.is_empty(),
        "the stick has no key of the channel"
    );
    ensure!(
        work.stored
            .get(stored::RECIPIENT)
            .is_none_or(|known| *known == answer.recipient),
        "the stick has another key than the first one, so the site shares nothing on it: if the channel is a new one, remove `{}` from the Secret skep.site.NAME",
        stored::RECIPIENT
    );
    Ok(&answer.recipient)
}

/// Writes a file, unless it was lately written for the same `essence`. A stick that is not meant for this site is not written to.
pub(super) fn write(
    spec: &PullSpec,
    path: &Path,
    essence: &[u8],
    content: impl FnOnce() -> anyhow::Result<Vec<u8>>,
) -> anyhow::Result<()> {
    let receipt = spec
        .directory
        .join(path.file_name().unwrap_or_default())
        .with_added_extension("written");
    let fingerprint = |content: &[u8]| digest_of(essence).hex() + &digest_of(content).hex();
    let age = fs::metadata(&receipt)
        .and_then(|found| found.modified())
        .ok()
        .and_then(|time| time.elapsed().ok());
    let present = read_at_most(path, 2 * RESULT_BYTES_MAX).unwrap_or_default();
    let is_current = age.is_some_and(|age| age < REFRESH)
        && fs::read_to_string(&receipt).ok() == Some(fingerprint(&present));
    if is_current || !stick(spec).offer().exists() {
        return Ok(());
    }
    let content = content()?;
    match file::replace(path, &content, Mode::Umask, Durability::Synced) {
        // A disc, or a stick that the system has mounted so, still brings its release.
        Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem => return Ok(()),
        written => written.with_context(|| format!("cannot write {}", path.display()))?,
    }
    // Without it, the file is only written again.
    fs::write(receipt, fingerprint(&content)).ok();
    Ok(())
}
