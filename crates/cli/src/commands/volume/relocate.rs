//! `skep volume move`: copies a claim's data into a new volume, on another node or of another class.

use clap::{ArgGroup, Args};
use skep_api::Quantity;
use skep_client::Context;
use skep_deploy::volume::{self, Target};

use super::claim_id;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("change").required(true).multiple(true).args(["node", "class", "undo"])))]
pub(super) struct MoveArgs {
    /// Name of the claim
    claim: String,
    /// The node for the new volume [default: that of its pods if it can, else the one with the fewest volumes]
    #[arg(long)]
    node: Option<String>,
    /// Its storage class, such as replicated [default: the claim's]
    #[arg(long)]
    class: Option<String>,
    /// Its size, such as 10Gi [default: the claim's]
    #[arg(long)]
    size: Option<Quantity>,
    /// Abort a move that has not ended, and keep the old volume
    #[arg(long, conflicts_with_all = ["node", "class", "size"])]
    undo: bool,
}

pub(super) async fn run(args: &MoveArgs, ctx: &Context) -> anyhow::Result<()> {
    let id = claim_id(ctx, &args.claim);
    if args.undo {
        return volume::undo_move(ctx, &id).await;
    }
    let target = Target {
        node: args.node.clone(),
        class: args.class.clone(),
        size: args.size,
    };
    volume::relocate(ctx, &id, &target).await
}
