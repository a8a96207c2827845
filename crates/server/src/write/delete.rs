//! Deletes objects, one by one or by selector.

use std::sync::Arc;

use futures::future::join_all;
use serde_json::Value;
use skep_access::Caller;
use skep_api::{Object, OperationType};
use skep_proto::request::{self, Delete, DeleteCollection, Deleted};
use skep_state::{Applied, Change, DeleteOptions, Effect, Precondition, Propagation, State, Verb};

use super::{
    admission,
    commit::Commit,
    request_id::{self, RequestId, RequestVerb},
    reserved,
};
use crate::{
    dynamic_admission::{self, Request},
    failure::Failure,
    read::Filter,
    write::Writer,
};

/// The most deletions of a collection in flight.
const CONCURRENCY: usize = 64;

/// A request's way of deleting.
struct Deleter<'a> {
    writer: &'a Arc<Writer>,
    caller: &'a Caller,
    commit: Commit,
    only_if: Precondition,
    options: DeleteOptions,
}

pub(crate) async fn delete(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: Delete,
) -> Result<Deleted, Failure> {
    let mut deleter = Deleter::new(writer, caller, &request.options)?;
    deleter.commit.request_id = RequestId::new(caller, &request.options.request_id, || {
        request_id::Request::new(RequestVerb::Delete, request.kind, &request.key)
    })?;
    let state = writer.replica.read(false).await?;
    if let Some(outcome) = deleter.commit.answered_before(&state) {
        return Ok(deleted(outcome?, Vec::new()));
    }
    deleter
        .delete(
            &state,
            admission::live(&state, caller, request.kind, &request.key)?,
        )
        .await
}

/// Not atomic: after a failure, some of the objects are deleted. Objects that skep protects are passed over. The request's id is
/// not used, as an id stands for one entry of the log.
pub(crate) async fn delete_collection(
    writer: &Arc<Writer>,
    caller: &Caller,
    request: DeleteCollection,
) -> Result<Vec<Deleted>, Failure> {
    let kind = request.kind;
    if kind.namespaced() && request.namespace.is_empty() {
        return Err(Failure::BadRequest(format!(
            "name the namespace whose {} are to be deleted",
            kind.plural()
        )));
    }
    let deleter = Deleter::new(writer, caller, &request.options)?;
    let state = writer.replica.read(false).await?;
    let filter = Filter::parse(
        &state,
        &kind.alias(),
        &request.namespace,
        &request.label_selector,
        &request.field_selector,
    )?;
    let selected: Vec<_> = filter
        .select(&state, None)
        .filter(|object| caller.sees(object) && reserved::check_delete(object).is_ok())
        .collect();
    let mut all = Vec::new();
    for batch in selected.chunks(CONCURRENCY) {
        let deletions: Vec<_> = batch
            .iter()
            .map(|object| deleter.delete(&state, object))
            .collect();
        for result in join_all(deletions).await {
            match result {
                Err(Failure::NotFound(..)) => {}
                result => all.push(result?),
            }
        }
    }
    Ok(all)
}

impl<'a> Deleter<'a> {
    fn new(
        writer: &'a Arc<Writer>,
        caller: &'a Caller,
        stated: &request::DeleteOptions,
    ) -> Result<Self, Failure> {
        Ok(Self {
            writer,
            caller,
            commit: Commit::new(caller, String::new(), stated.dry_run),
            only_if: precondition(&stated.uid, &stated.resource_version)?,
            options: options(stated)?,
        })
    }

    async fn delete(&self, state: &State, object: &Object) -> Result<Deleted, Failure> {
        reserved::check_delete(object)?;
        let kind = object.kind();
        let key = object.key();
        let review = Request {
            trail: self.caller.trail.as_deref(),
            dry_run: self.commit.dry_run,
            ..Request::new(OperationType::Delete, kind, &key, &self.caller.user)
        };
        let warnings = dynamic_admission::review(&self.writer.streams, state, review, Value::Null, || {
            skep_server_rest::document(object)
        })
        .await?;
        // A successor of the same name was neither selected nor reviewed.
        let mut only_if = self.only_if.clone();
        only_if.uid.get_or_insert_with(|| object.meta().uid.clone());
        let verb = Verb::Delete {
            kind,
            key,
            options: self.options.clone(),
        };
        Ok(deleted(
            self.commit
                .write(&self.writer.membership, state, Change { only_if, verb })
                .await?,
            warnings,
        ))
    }
}

pub(super) fn deleted(applied: Applied, warnings: Vec<String>) -> Deleted {
    Deleted {
        gone: applied.effect == Effect::Removed,
        object: applied.object,
        warnings,
    }
}

/// Empty texts accept any object.
pub(super) fn precondition(uid: &str, resource_version: &str) -> Result<Precondition, Failure> {
    let revision = match resource_version {
        "" => None,
        text => Some(
            text.parse()
                .map_err(|_| Failure::BadRequest(format!("resourceVersion: `{text}` is not a number")))?,
        ),
    };
    Ok(Precondition {
        uid: Some(uid.to_owned()).filter(|uid| !uid.is_empty()),
        revision,
    })
}

pub(super) fn options(stated: &request::DeleteOptions) -> Result<DeleteOptions, Failure> {
    if let Some(seconds) = stated.grace_seconds.filter(|seconds| *seconds < 0) {
        return Err(Failure::BadRequest(format!(
            "gracePeriodSeconds: {seconds} is negative"
        )));
    }
    let propagation = match stated.propagation {
        request::Propagation::Unspecified | request::Propagation::Background => Propagation::Background,
        request::Propagation::Foreground => Propagation::Foreground,
        request::Propagation::Orphan => Propagation::Orphan,
    };
    Ok(DeleteOptions {
        grace_seconds: stated.grace_seconds,
        propagation,
    })
}
