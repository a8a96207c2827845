//! `skep image prefetch`.

use clap::Args;
use skep_client::Context;
use skep_deploy::running::warn_of_outdated;
use skep_image_registry::Reference;
use skep_image_transfer::Cluster;
use skep_proto::NodeImages;

use crate::{
    args::write::DryRunArgs,
    output::{self, Table},
};

#[derive(Args, Debug)]
#[command(mut_arg("dry_run", |arg| arg.help("Only show which nodes have the images")))]
pub(super) struct Prefetch {
    /// Names as `skep image ls` shows them
    #[arg(required = true, value_name = "IMAGE")]
    images: Vec<Reference>,
    /// The nodes; default: all that are connected
    #[arg(long = "node", value_name = "NAME", value_delimiter = ',')]
    nodes: Vec<String>,
    #[command(flatten)]
    dry_run: DryRunArgs,
}

impl Prefetch {
    pub(super) async fn run(self, ctx: &Context, cluster: &Cluster) -> anyhow::Result<()> {
        warn_of_outdated(ctx, cluster, &self.images).await;
        if self.dry_run.is_on() {
            return print(&cluster.survey(&self.images, &self.nodes).await?);
        }
        let bar = output::progress(0);
        let show = |nodes: &[NodeImages]| {
            let images = nodes.iter().flat_map(|node| &node.images);
            bar.set_length(images.clone().map(|image| image.total_bytes).sum());
            bar.set_position(images.map(|image| image.done_bytes).sum());
        };
        let nodes = cluster.distribute(&self.images, &self.nodes, show).await;
        bar.finish_and_clear();
        let nodes = nodes?;
        print(&nodes)?;
        match nodes
            .iter()
            .find(|node| !node.unavailable.is_empty() && self.nodes.contains(&node.node))
        {
            Some(node) => anyhow::bail!("node {}: {}", node.node, node.unavailable),
            None => Ok(()),
        }
    }
}

fn print(nodes: &[NodeImages]) -> anyhow::Result<()> {
    let mut table = Table::new(["NODE", "STORED", "FREE", "IMAGES"]);
    for NodeImages {
        node,
        unavailable,
        free_bytes,
        images,
    } in nodes
    {
        let stored = output::size(images.iter().map(|image| image.done_bytes).sum());
        let complete = images.iter().filter(|image| image.complete).count();
        table.push(match unavailable.as_str() {
            "" => [
                node.clone(),
                stored,
                output::size(*free_bytes),
                format!("{complete}/{}", images.len()),
            ],
            why => [node.as_str(), "-", "-", why].map(str::to_owned),
        });
    }
    output::write(&table.render())
}
