//! Changes the catalog, after checking with the nodes that the content is there.

use skep_image_registry::{Digest, Error, Reference};
use skep_proto::{HoldImages, ImageEntry, ImageProgress, RegisterImageRequest};
use tonic::{Code, Status};

use super::{
    Hub,
    catalog::{self, Edit},
};
use crate::status::{parse, to_status};

const CONFLICTS_MAX: usize = 5;

impl Hub {
    /// Plans again if the catalog has changed meanwhile.
    pub(super) async fn edit(
        &self,
        plan: impl Fn(&[ImageEntry]) -> Result<Edit, Error>,
    ) -> Result<Edit, Status> {
        let mut conflicts = 0;
        loop {
            let edit = plan(&self.0.catalog().await?).map_err(to_status)?;
            if edit.old == edit.new {
                return Ok(edit);
            }
            match self.0.replace(&edit.old, &edit.new).await {
                Err(status) if status.code() == Code::Aborted && conflicts < CONFLICTS_MAX => conflicts += 1,
                result => return result.map(|()| edit),
            }
        }
    }

    pub(super) async fn name_image(
        &self,
        request: &RegisterImageRequest,
        user: &str,
    ) -> Result<ImageProgress, Status> {
        let origin = if request.origin.is_empty() {
            "push"
        } else {
            &request.origin
        };
        let mut entry = new_entry(&request.reference, &request.digest).map_err(to_status)?;
        let hold = HoldImages {
            images: vec![entry.clone()],
            fetch: true,
            all_platforms: true,
        };
        let mut held = self.hold(&request.node, &hold).await;
        let progress = held
            .images
            .pop()
            .ok_or_else(|| Status::unavailable(held.unavailable))?;
        if !progress.error.is_empty() {
            return Err(Status::failed_precondition(format!(
                "node {}: {}",
                request.node, progress.error
            )));
        }
        if progress.complete {
            entry.origin = format!("{origin} by {user}");
            (entry.manifests, entry.size) = (progress.manifests.clone(), progress.total_bytes);
            self.edit(|catalog| catalog::push(catalog, entry.clone())).await?;
        }
        Ok(progress)
    }

    pub(super) async fn record_pull(&self, pulled: ImageEntry) -> Result<(), Status> {
        if pulled.pulled_by.is_empty() {
            return Err(Status::invalid_argument("pulled_by: name the node"));
        }
        let mut entry = new_entry(&pulled.reference, &pulled.digest).map_err(to_status)?;
        (entry.manifests, entry.size, entry.pulled_by) = (pulled.manifests, pulled.size, pulled.pulled_by);
        self.edit(|catalog| Ok(catalog::record(catalog, entry.clone())))
            .await
            .map(drop)
    }

    /// A cached image may have been collected since it was recorded.
    pub(super) async fn check_held(&self, image: &Reference) -> Result<(), Status> {
        let hold = HoldImages {
            images: self.entries(&[image.to_string()]).await?,
            fetch: false,
            all_platforms: true,
        };
        let survey = self.hold_on_nodes(&self.connected(), &hold).await;
        if survey
            .iter()
            .flat_map(|node| &node.images)
            .any(|image| image.complete)
        {
            return Ok(());
        }
        Err(Status::failed_precondition(format!(
            "no connected node has all of {}: push it first",
            image.familiar()
        )))
    }
}

fn new_entry(reference: &str, digest: &str) -> Result<ImageEntry, Error> {
    let name: Reference = parse(reference)?;
    let digest: Digest = parse(digest)?;
    if name.digest().is_some_and(|named| named != digest) {
        return Err(Error::Invalid(format!(
            "cannot name the image {name}: its digest is {digest}"
        )));
    }
    Ok(ImageEntry {
        reference: name.key().to_string(),
        digest: digest.to_string(),
        origin: name.registry().to_owned(),
        ..ImageEntry::default()
    })
}
