//! Inspects the paths of nodes, and copies one from node to node.

use anyhow::bail;
use skep_client::{
    Context,
    stream::{PodStream, next},
};
use skep_proto::{
    ExistingFiles, VolumeContent, VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output,
};

use super::{
    copy::file,
    fill::{Uploader, upload_to},
};

/// A path of a node, as the pods of a namespace use it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NodePath<'a> {
    pub namespace: &'a str,
    pub node: &'a str,
    pub path: &'a str,
}

impl NodePath<'_> {
    /// Its content, and the file systems that are mounted inside it.
    pub(crate) async fn inspect(self, ctx: &Context) -> anyhow::Result<(VolumeContent, Vec<String>)> {
        let mut stream = PodStream::open(ctx, Input::Volume(self.start(VolumeOperation::Inspect))).await?;
        match next(&mut stream.answers).await? {
            Output::Usage(found) => Ok((found.content(), found.mounts)),
            _ => bail!("the agent sent no figures"),
        }
    }

    /// The copy appears on the other node only once it is complete.
    pub(crate) async fn copy_to(
        self,
        ctx: &Context,
        node: &str,
        existing: ExistingFiles,
    ) -> anyhow::Result<()> {
        let source = VolumeStart {
            uncompressed: true,
            ..self.start(VolumeOperation::Backup)
        };
        let target = VolumeStart {
            existing: existing.into(),
            ..NodePath { node, ..self }.start(VolumeOperation::RestoreInPlace)
        };
        let mut archive = PodStream::open(ctx, Input::Volume(source)).await?;
        let send = async |to: &Uploader<'_>| to.send(file(&mut archive), 0).await;
        upload_to(ctx, target, self.path, send).await
    }

    fn start(self, operation: VolumeOperation) -> VolumeStart {
        VolumeStart {
            operation: operation.into(),
            namespace: self.namespace.to_owned(),
            node: self.node.to_owned(),
            path: self.path.to_owned(),
            ..VolumeStart::default()
        }
    }
}
