//! Adds files to one backup and counts their bytes: the cluster's own here, and the data of nodes in `data`.

use std::sync::{Arc, Mutex};

use futures::{Stream, StreamExt, TryStreamExt, stream};
use skep_api::{Object, Resource, Secret};
use skep_image_registry::{CopyOptions, Plan, Reference, oci_archive};
use skep_state::State;
use skep_sys::Locked;
use skep_volume_backup::{Label, Part, Repository, Saved};
use tokio::sync::SetOnce;

use super::hooks::message;
use crate::{
    images::{self, Images},
    join,
    members::backup,
    replica::Replica,
};

pub(super) struct Writer<'a> {
    pub repository: &'a Repository,
    pub label: &'a Label,
    total: Mutex<Saved>,
    first_file: SetOnce<Result<(), String>>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(repository: &'a Repository, label: &'a Label) -> Self {
        Self {
            repository,
            label,
            total: Mutex::default(),
            first_file: SetOnce::new(),
        }
    }

    pub(super) fn total(&self) -> Saved {
        *self.total.locked()
    }

    /// Waits for the first file of [`Self::add_state`]: no pod is paused for a repository that takes nothing.
    pub(super) async fn check_writable(&self) -> Result<(), String> {
        self.first_file.wait().await.clone()?;
        self.repository
            .check_not_aborted()
            .map_err(|error| error.to_string())
    }

    pub(super) async fn add(
        &self,
        part: &Part,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<(), String> {
        self.add_data(part, None, content).await
    }

    pub(super) async fn add_data(
        &self,
        part: &Part,
        has_files: Option<bool>,
        content: impl Stream<Item = Result<Vec<u8>, String>>,
    ) -> Result<(), String> {
        let saved = self.repository.add(self.label, part, has_files, content).await;
        let saved = saved.map_err(|error| error.to_string())?;
        let mut total = self.total.locked();
        total.bytes += saved.bytes;
        total.new_bytes += saved.new_bytes;
        Ok(())
    }

    /// The objects, and the snapshot.
    pub(super) async fn add_state(&self, replica: &Arc<Replica>, state: State) -> Result<(), String> {
        let pieces = backup::stream(replica)
            .map_ok(|piece| piece.data)
            .map_err(message);
        let first = self.add(&Part::Objects, objects(state)).await;
        drop(self.first_file.set(first.clone()));
        first?;
        self.add(&Part::State, pieces).await
    }

    /// Returns the number of saved images. Signatures are images of their own in the cluster's registry.
    pub(super) async fn add_images(
        &self,
        images: &Arc<Images>,
        names: &[String],
        errors: &mut Vec<String>,
    ) -> Result<usize, String> {
        let cluster = images::cluster(images);
        let options = CopyOptions {
            platforms: Vec::new(),
            signatures: false,
        };
        let mut plans = Vec::new();
        for name in names {
            let reference: Reference = name.parse().map_err(|error| format!("{name}: {error}"))?;
            match Plan::read(&cluster, &reference, &options).await {
                Ok(plan) => plans.push(plan),
                Err(error) => errors.push(format!("image {name}: {error}")),
            }
        }
        let archive = oci_archive(Arc::new(cluster), &plans).map_err(|error| error.to_string())?;
        let archive = archive
            .map_ok(Vec::from)
            .map_err(|error| error.to_string())
            .boxed();
        self.add(&Part::Images, archive).await.map(|()| plans.len())
    }
}

/// Without the cluster's own keys and tokens, which another cluster must not take over.
fn objects(state: State) -> impl Stream<Item = Result<Vec<u8>, String>> {
    let is_own = |object: &Object| Secret::from_object(object).is_some_and(join::is_own);
    let all = Vec::from_iter(state.all_objects().filter(|object| !is_own(object)).cloned());
    drop(state);
    stream::iter(all).map(|object| Ok(format!("{}\n", object.to_value()).into_bytes()))
}
