//! Reads the site's state, and brings the channel's copy up to date.

use std::{fs, time::Duration};

use anyhow::Context as _;
use http::{Method, StatusCode};
use skep_api::{Kind, ObjectKey};
use skep_client::{Context, discovery, errors::if_permitted, reads::Listing};
use skep_deploy_fleet::{
    SiteCopy,
    cipher::encrypt,
    copy::{Head, Index},
    signed::short_key,
};
use skep_deploy_pull_plan::{
    PullSpec,
    site::{Share, SiteWork},
};

use super::{UPLOAD_TIMEOUT, accepted, masking::Mask, stick, stored, within};
use crate::source::{channel, directory};

const READ_TIMEOUT: Duration = Duration::from_mins(5);

/// Of each container's run.
const LOG_LINES: i64 = 200;

/// In the spec's directory: the hashes of the copy that the channel has last taken.
const INDEX: &str = "index";

/// The form in which a copy is posted.
#[derive(Debug, PartialEq, Eq)]
enum Upload {
    Digest,
    Difference,
    Whole,
}

impl Upload {
    /// The smallest one that the channel is likely to take. `answered` is the digest in its last answer, which may be older than the
    /// upload that has left `index`.
    fn first(copy: &SiteCopy, index: &Index, answered: &str) -> Self {
        if copy.digest() == answered || copy.index() == *index {
            Self::Digest
        } else if index.is_empty() {
            Self::Whole
        } else {
            Self::Difference
        }
    }
}

pub(super) async fn send(ctx: &Context, spec: &PullSpec, work: &SiteWork) -> anyhow::Result<()> {
    if work.report.share < Share::State || !work.answer.takes_copies {
        return Ok(());
    }
    let mut copy = within(READ_TIMEOUT, read(ctx, work.report.share))
        .await
        .context("the copy cannot be read")?;
    copy.head = Head {
        site: work.report.site.clone(),
        application: ObjectKey::new(&spec.namespace, &spec.name),
        made: work.report.made,
        sequence: work.report.sequence,
        ..Head::default()
    };
    let sent = if spec.source.channel.is_empty() {
        write(spec, work, &copy)
    } else {
        post(spec, work, &copy).await
    };
    sent.context("the copy cannot be sent")
}

fn write(spec: &PullSpec, work: &SiteWork, copy: &SiteCopy) -> anyhow::Result<()> {
    let recipient = stick::recipient(work, &work.answer)?;
    let key = stored::key(work);
    let packed = || encrypt(recipient, copy.pack(None, key.as_ref())?);
    // The first copy may be older than the site's key.
    let essence = copy.digest() + &String::from_iter(key.iter().map(short_key));
    stick::write(spec, &directory::stick(spec).copy(), essence.as_bytes(), packed)
}

/// Sends nothing, a difference or all, whichever the channel takes first.
async fn post(spec: &PullSpec, work: &SiteWork, copy: &SiteCopy) -> anyhow::Result<()> {
    let is_taken = async |path: &str, body| {
        let response = channel::call(spec, Method::POST, path, body, UPLOAD_TIMEOUT).await?;
        anyhow::Ok(response.status() != StatusCode::CONFLICT && accepted(&response).map(|_| true)?)
    };
    let key = stored::key(work);
    let file = spec.directory.join(INDEX);
    let index: Index = fs::read_to_string(&file)
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect();
    let is_done = match Upload::first(copy, &index, &work.answer.copy) {
        Upload::Digest => is_taken(&format!("copy/{}", copy.digest()), Vec::new()).await?,
        Upload::Difference => is_taken("copy", copy.pack(Some(&index), key.as_ref())?).await?,
        Upload::Whole => false,
    };
    if !is_done {
        is_taken("copy", copy.pack(None, key.as_ref())?).await?;
    }
    if copy.index() != index {
        // Without it, the next copy is only sent whole.
        fs::write(file, Vec::from_iter(copy.index()).join("\n")).ok();
    }
    Ok(())
}

async fn read(ctx: &Context, share: Share) -> anyhow::Result<SiteCopy> {
    let mut copy = SiteCopy::default();
    let mut mask = Mask::learn(ctx).await?;
    let is_confined = !mask.namespace.is_empty();
    if is_confined {
        copy.add_gap(format!(
            "the account may read only the Secrets of {}, and so shares only that namespace",
            mask.namespace
        ));
    }
    let mut lists = Vec::new();
    // Leases change all the time, and tell nothing once they are old.
    let is_shared = |kind: &Kind| *kind != Kind::Lease && (kind.namespaced() || !is_confined);
    for kind in discovery::kinds(ctx).await?.into_iter().filter(is_shared) {
        match if_permitted(Listing::new(kind, &mask.namespace).objects(ctx).await) {
            Ok(Some(objects)) => lists.push((kind, objects)),
            Ok(None) if is_confined => {}
            Ok(None) => copy.add_gap(format!("the account may not list {}", kind.plural())),
            // Its conversion webhook may be down.
            Err(_) if kind.is_custom() => copy.add_gap(format!("the {} cannot be listed", kind.plural())),
            Err(error) => return Err(error),
        }
    }
    lists
        .iter()
        .flat_map(|(_, objects)| objects)
        .for_each(|object| mask.redactor.learn(object));
    for (kind, objects) in lists {
        if kind == Kind::Pod && share >= Share::Logs {
            for (name, text) in mask.logs(ctx, &objects, LOG_LINES).await {
                text.iter().for_each(|text| copy.add_log(&name, text));
            }
        }
        objects
            .into_iter()
            .for_each(|object| copy.add_object(mask.redactor.object(object, !kind.is_custom())));
    }
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_from_before_the_last_upload_does_not_cost_a_whole_copy() {
        let [answered, uploaded, next] = ["a", "b", "c"].map(|gap| {
            let mut copy = SiteCopy::default();
            copy.add_gap(gap.to_owned());
            copy
        });
        let first = |copy, index| Upload::first(copy, index, &answered.digest());
        let (index, lost) = (uploaded.index(), Index::new());
        assert_eq!(
            [first(&uploaded, &index), first(&next, &index)],
            [Upload::Digest, Upload::Difference]
        );
        assert_eq!(
            [first(&answered, &lost), first(&next, &lost)],
            [Upload::Digest, Upload::Whole]
        );
    }
}
