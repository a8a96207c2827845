//! Writes of custom objects whose versions a webhook converts: the edit is carried out and admitted in the client's version,
//! and its result converted for storage.

use std::sync::Arc;

use skep_api::Object;
use skep_proto::request::{Subresource, Target};
use skep_state::{Change, Precondition, State, Verb};

use crate::{failure::Failure, outbound::conversion::Converter, streams::Streams};

/// The object that a write concerns, as it is stored and as the client sees it.
pub(super) struct Converted<'a> {
    converter: Converter<'a>,
    version: &'a str,
    stored: Option<&'a Arc<Object>>,
    shown: Option<Arc<Object>>,
}

impl<'a> Converted<'a> {
    /// `None` if the kind's versions need no webhook.
    pub(super) async fn of(
        streams: &'a Arc<Streams>,
        state: &'a State,
        target: &'a Target,
    ) -> Result<Option<Self>, Failure> {
        let Some(converter) = Converter::of(streams, state, target.kind) else {
            return Ok(None);
        };
        // The paths of a scale are those of the kind's own version.
        let stated = target
            .api_version
            .split_once('/')
            .filter(|_| target.subresource != Some(Subresource::Scale));
        let version = stated.map_or(target.kind.version(), |(_, version)| version);
        let stored = state.object(target.kind, &target.key);
        let mut shown = stored.cloned();
        converter.stored(version, shown.iter_mut().collect()).await?;
        Ok(Some(Self {
            converter,
            version,
            stored,
            shown,
        }))
    }

    /// The live object in the client's version.
    pub(super) fn shown(&self) -> Option<&Object> {
        self.shown.as_deref()
    }

    /// The change that stores the successor of the live object. Conversion may move data between the status and the rest,
    /// and both have to be in one version, so either may change whatever the client has written.
    pub(super) async fn change(&self, new: &Object, is_new: bool) -> Result<Change, Failure> {
        let new = self.converter.to_storage(new, self.version).await?;
        let Some(live) = self.stored.filter(|_| !is_new) else {
            return Ok(Change::create(new));
        };
        let mut with_status = Object::clone(live);
        if !with_status.copy_status(&new) || with_status == **live {
            return Ok(Change::update(new));
        }
        with_status
            .meta_mut()
            .managed_fields
            .clone_from(&new.meta().managed_fields);
        let mut status = new.clone().only_status();
        status
            .meta_mut()
            .managed_fields
            .clone_from(&new.meta().managed_fields);
        let status = Change {
            only_if: Precondition::of(live),
            verb: Verb::UpdateStatus(Box::new(status)),
        };
        Ok(if with_status == new {
            status
        } else {
            Change::new(Verb::All(vec![status, Change::new(Verb::Update(Box::new(new)))]))
        })
    }
}
