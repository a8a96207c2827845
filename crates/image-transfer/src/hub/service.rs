//! The methods of `skep.v1.Images`, each with its permission.

use async_trait::async_trait;
use skep_grpc::images_server::Images;
use skep_proto::{
    BlobReply, BlobRoute, HoldImages, ImageEntry, ImageList, ImageLogin, ImageProgress, ImageSettings,
    ImageSurvey, ImagesDone, ListImagesRequest, LocateBlobRequest, PinImageRequest, RegisterImageRequest,
    RelayBlobRequest, RemoveImagesRequest, SurveyImagesRequest, blob_request::Operation,
};
use tonic::{Request, Response, Status};

use super::{Access, Hub, catalog};
use crate::status::{parse, to_status};

type RpcResult<T> = Result<Response<T>, Status>;

impl Hub {
    async fn admit<T>(&self, request: Request<T>, access: fn(&T) -> Access<'_>) -> Result<T, Status> {
        let (_, caller, message) = request.into_parts();
        self.0.authorize(&caller, None, access(&message)).await?;
        Ok(message)
    }

    fn listed(&self, mut images: Vec<ImageEntry>) -> Response<ImageList> {
        images.sort_by(|a, b| a.reference.cmp(&b.reference));
        Response::new(ImageList {
            images,
            offline: self.0.settings().offline,
        })
    }

    /// The node of the lowest rank that answers.
    async fn upload_route(&self) -> Result<BlobRoute, Status> {
        let mut members = self.connected();
        members.sort_by_key(|member| member.upload_rank);
        for member in members {
            if self
                .hold(&member.name, &HoldImages::default())
                .await
                .unavailable
                .is_empty()
            {
                return Ok(BlobRoute {
                    node: member.name,
                    ..BlobRoute::default()
                });
            }
        }
        Err(Status::unavailable(
            "images are stored on nodes, and none with a current agent is connected: see `skep get nodes`",
        ))
    }
}

#[async_trait]
impl Images for Hub {
    async fn list(&self, request: Request<ListImagesRequest>) -> RpcResult<ImageList> {
        let repository = self.admit(request, |_| Access::List).await?.repository;
        let mut images = self.0.catalog().await?;
        if repository.is_empty() {
            let in_use = self.0.in_use();
            for entry in &mut images {
                entry.in_use = in_use.iter().any(|image| catalog::serves(entry, image));
            }
        } else {
            images.retain(|entry| catalog::is_of(entry, &repository));
        }
        Ok(self.listed(images))
    }

    async fn register(&self, request: Request<RegisterImageRequest>) -> RpcResult<ImageProgress> {
        let (_, caller, request) = request.into_parts();
        let token = Some(request.token.as_str()).filter(|token| !token.is_empty());
        let user = self.0.authorize(&caller, token, Access::Push).await?;
        self.name_image(&request, &user).await.map(Response::new)
    }

    async fn record(&self, request: Request<ImageEntry>) -> RpcResult<ImagesDone> {
        self.record_pull(
            self.admit(request, |entry| Access::Node(&entry.pulled_by))
                .await?,
        )
        .await?;
        Ok(Response::new(ImagesDone {}))
    }

    async fn login(&self, request: Request<ImageLogin>) -> RpcResult<ImagesDone> {
        self.0
            .authorize(request.extensions(), Some(&request.get_ref().token), Access::Push)
            .await?;
        Ok(Response::new(ImagesDone {}))
    }

    async fn pin(&self, request: Request<PinImageRequest>) -> RpcResult<ImageList> {
        let request = self.admit(request, |_| Access::Pin).await?;
        let image = parse(&request.reference).map_err(to_status)?;
        if request.pinned {
            self.check_held(&image).await?;
        }
        Ok(self.listed(
            self.edit(|entries| catalog::pin(entries, &image, request.pinned))
                .await?
                .new,
        ))
    }

    async fn remove(&self, request: Request<RemoveImagesRequest>) -> RpcResult<ImageList> {
        let request = self.admit(request, |_| Access::Remove).await?;
        // Only `prune --all` and `rm` without `--force` depend on whether a pushed image is in use.
        let spares_pushed = if request.force {
            request.unused
        } else {
            !request.references.is_empty()
        };
        let former = match spares_pushed {
            true => Some(self.former_images(&self.0.catalog().await?).await),
            false => None,
        };
        let plan = |entries: &[ImageEntry]| {
            let mut in_use = self.0.in_use();
            in_use.extend(former.iter().flat_map(|former| former.in_use(entries)));
            catalog::remove(entries, &in_use, &request)
        };
        if request.dry_run {
            return Ok(self.listed(plan(&self.0.catalog().await?).map_err(to_status)?.old));
        }
        let removed = self.edit(plan).await?.old;
        self.broadcast(&self.connected(), "", Operation::Collect(ImagesDone {}))
            .await;
        Ok(self.listed(removed))
    }

    async fn configure(&self, request: Request<ImageSettings>) -> RpcResult<ImageSettings> {
        let changes = self
            .admit(request, |changes| {
                if *changes == ImageSettings::default() {
                    Access::List
                } else {
                    Access::Configure
                }
            })
            .await?;
        let mut settings = self.0.settings();
        if changes != ImageSettings::default() {
            settings.change(changes).map_err(to_status)?;
            self.0.save_settings(&settings).await?;
        }
        Ok(Response::new(settings.into()))
    }

    async fn survey(&self, request: Request<SurveyImagesRequest>) -> RpcResult<ImageSurvey> {
        let request = self
            .admit(
                request,
                |request| if request.fetch { Access::Push } else { Access::List },
            )
            .await?;
        let hold = HoldImages {
            images: self.entries(&request.references).await?,
            fetch: request.fetch,
            all_platforms: false,
        };
        let nodes = self
            .hold_on_nodes(&self.select(&request.nodes).map_err(to_status)?, &hold)
            .await;
        Ok(Response::new(ImageSurvey { nodes }))
    }

    async fn locate(&self, request: Request<LocateBlobRequest>) -> RpcResult<BlobRoute> {
        let request = self
            .admit(request, |request| {
                match (request.digest.as_str(), request.node.as_str()) {
                    ("", _) => Access::Push,
                    (_, "") => Access::Read,
                    (_, node) => Access::Node(node),
                }
            })
            .await?;
        if request.digest.is_empty() {
            return self.upload_route().await.map(Response::new);
        }
        match self.0.route_on_leader(&request).await {
            Some(route) => Ok(Response::new(route)),
            None => self.route(&request).await.map(Response::new),
        }
    }

    async fn relay(&self, request: Request<RelayBlobRequest>) -> RpcResult<BlobReply> {
        let (_, caller, RelayBlobRequest { node, request }) = request.into_parts();
        let request = request.unwrap_or_default();
        let access = Access::of(&request)
            .ok_or_else(|| Status::permission_denied("only reads and writes of blobs are relayed"))?;
        self.0.authorize(&caller, None, access).await?;
        self.0.send(&node, request).await.map(Response::new)
    }
}
