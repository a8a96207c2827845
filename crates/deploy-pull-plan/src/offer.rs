//! [`Offer`]: the meaning of a poll for one application.

use std::sync::Arc;

use skep_api::ApplicationSource;

use crate::{
    revision::choose_revision,
    sync_condition::{Reason, SyncCondition},
};

pub(crate) enum Offer {
    Revision(String),
    /// The directory or channel has no release; with the message.
    Absent(String),
    Failed(SyncCondition),
}

impl Offer {
    pub(crate) fn new(source: &ApplicationSource, polled: Result<Arc<str>, String>) -> Self {
        let directory = &source.folder;
        let site = &source.site;
        match polled {
            Err(why) if directory.is_empty() => Self::Failed(Reason::Unreachable.with(why)),
            Err(why) => Self::Failed(Reason::Failed.with(why)),
            Ok(text) if text.is_empty() && !site.is_empty() => Self::Absent(format!(
                "{} has no release for the site {site}",
                source.location().1
            )),
            Ok(text) if text.is_empty() && !directory.is_empty() => Self::Absent(
                format!("{directory} has no bundle {}", source.path)
                    .trim_end()
                    .to_owned(),
            ),
            Ok(text) => match choose_revision(source, &text) {
                Ok(revision) => Self::Revision(revision),
                Err(why) => Self::Failed(Reason::Failed.with(why)),
            },
        }
    }
}
