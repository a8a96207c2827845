//! Images without internet: the node's registry, transfers between nodes, and bundles.

mod bundle;
mod node_registry;
mod transfer;
