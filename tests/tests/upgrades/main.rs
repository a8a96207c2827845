//! From one release to the next: released data and clients, servers of mixed versions, and `skep upgrade`.

mod compatibility;
mod mixed_versions;
mod recorded;
mod released_clients;
mod self_upgrade;
