//! Uploads a bundle's images, several at a time, and resumes after a lost connection.

use std::{cell::RefCell, collections::BTreeSet, ops::Range, sync::Arc};

use anyhow::Context as _;
use futures::{StreamExt, TryStreamExt, stream};
use skep_client::metered;
use skep_deploy_bundle::Overlay;
use skep_image_registry::{Digest, Error, Plan, Progress};

use super::Transfer;

/// One upload leaves the link idle while either end reads, hashes or syncs.
const PARALLEL_IMAGES: usize = 3;

struct Upload<'a> {
    plan: &'a Plan,
    /// Of the latest attempt.
    progress: RefCell<Progress>,
}

/// Splits images, given by their missing blobs, into consecutive groups within which no two would send the same blob.
pub(super) fn independent_groups(missing: &[&[Digest]]) -> Vec<Range<usize>> {
    let mut groups: Vec<Range<usize>> = Vec::new();
    let mut sent = BTreeSet::new();
    let mut pending = BTreeSet::new();
    for (index, blobs) in missing.iter().enumerate() {
        match groups.last_mut() {
            Some(group) if !blobs.iter().any(|blob| pending.contains(blob)) => group.end += 1,
            _ => {
                sent.append(&mut pending);
                groups.push(index..index + 1);
            }
        }
        pending.extend(blobs.iter().filter(|blob| !sent.contains(*blob)).copied());
    }
    groups
}

/// Uploads one of the [`independent_groups`].
pub(super) async fn together(transfer: &Transfer<'_>, plans: &[&Plan]) -> anyhow::Result<()> {
    let session = transfer.session;
    let label = match plans {
        [only] => only.image.familiar(),
        _ => format!("{} images", plans.len()),
    };
    // A delta's restored layers wait in temporary files.
    let is_delta = transfer.bundle.contents().since.is_some();
    let at_once = if is_delta { 1 } else { PARALLEL_IMAGES };
    let uploads = Vec::from_iter(plans.iter().map(|plan| Upload::new(plan)));
    let running = Vec::from_iter(uploads.iter().map(|upload| upload.run(transfer)));
    let all = stream::iter(running).buffered(at_once).try_collect::<()>();
    let total = plans.iter().map(|plan| plan.size()).sum();
    let bytes = || (uploads.iter().map(Upload::position).sum(), total);
    metered(session.ctx.meter(&label), bytes, all).await?;
    let report =
        |plan: &&Plan| session.print_line(&format!("image {} is in the cluster", plan.image.familiar()));
    plans.iter().try_for_each(report)
}

impl<'a> Upload<'a> {
    fn new(plan: &'a Plan) -> Self {
        Self {
            plan,
            progress: RefCell::default(),
        }
    }

    /// The image's bytes that the cluster has.
    fn position(&self) -> u64 {
        self.progress.borrow().done()
    }

    async fn run(&self, transfer: &Transfer<'_>) -> anyhow::Result<()> {
        let plan = self.plan;
        let cluster = &transfer.cluster;
        let source = Overlay::new(transfer.bundle, Arc::new(cluster.clone()));
        let attempt = async || {
            let progress = Progress::default();
            self.progress.replace(progress.clone());
            let copied = plan.copy(&source, cluster, &plan.image, &progress).await;
            copied
                .map_err(holder_may_return)
                .with_context(|| format!("cannot upload {} from the bundle", plan.image.familiar()))
        };
        transfer.session.resume(|| self.position(), attempt).await
    }
}

/// The plan has found every blob, so one that is missing now is on a node that was cut off.
fn holder_may_return(error: Error) -> Error {
    match error {
        Error::NotFound(reason) => Error::Unavailable(reason),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use skep_image_registry::digest_of;

    use super::*;

    /// A word is an image, with a letter for each missing blob.
    fn grouped(images: &str) -> String {
        let words = Vec::from_iter(images.split_terminator(','));
        let digests = |word: &&str| Vec::from_iter(word.bytes().map(|letter| digest_of(&[letter])));
        let missing = Vec::from_iter(words.iter().map(digests));
        let groups = independent_groups(&Vec::from_iter(missing.iter().map(Vec::as_slice)));
        Vec::from_iter(groups.into_iter().map(|group| words[group].join(","))).join(" | ")
    }

    #[test]
    fn an_image_waits_only_for_a_shared_blob_that_is_not_sent_yet() {
        assert_eq!(grouped(""), "");
        assert_eq!(grouped("a,,b"), "a,,b");
        assert_eq!(grouped("ab,ac,ad,ae"), "ab | ac,ad,ae");
        assert_eq!(grouped("ab,x,acd,ace,xf,ab"), "ab,x | acd | ace,xf,ab");
    }
}
