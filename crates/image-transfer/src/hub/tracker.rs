//! Tracks the blobs in transfer, in memory. The nodes are queried for a blob when it is first wanted, so an idle cluster
//! exchanges nothing, and a new leader needs no handover.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use skep_image_registry::Digest;
use skep_proto::{BlobFetchEnd, BlobRoute, ImagesDone, LocateBlobRequest, blob_request::Operation};
use skep_sys::Locked;
use tokio::time::Instant;
use tonic::Status;

use super::{
    Hub, Member,
    swarm::{LEASE, Swarm, Zones},
};
use crate::status::{parse, to_status};

const BLOBS_MAX: usize = 10_000;

/// The swarms of the recently wanted blobs.
#[derive(Default)]
pub struct Tracker(Mutex<BTreeMap<Digest, Tracked>>);

struct Tracked {
    swarm: Swarm,
    /// When the last search for holders began. Locked during a search, so that concurrent requests share it.
    searched: Arc<tokio::sync::Mutex<Option<Instant>>>,
    used: Instant,
}

impl Tracker {
    /// False if there is no room for this blob.
    fn expire(&self, wanted: Digest) -> bool {
        let mut blobs = self.0.locked();
        let now = Instant::now();
        blobs.retain(|_, tracked| {
            tracked.swarm.expire(now);
            now - tracked.used < LEASE
        });
        blobs.len() < BLOBS_MAX || blobs.contains_key(&wanted)
    }

    fn with<T>(&self, digest: Digest, access: impl FnOnce(&mut Tracked) -> T) -> T {
        let mut blobs = self.0.locked();
        let used = Instant::now();
        let tracked = blobs.entry(digest).or_insert_with(|| Tracked {
            swarm: Swarm::default(),
            searched: Arc::default(),
            used,
        });
        tracked.used = used;
        access(tracked)
    }
}

impl Hub {
    /// Answers from this server's own tracker.
    pub async fn route(&self, request: &LocateBlobRequest) -> Result<BlobRoute, Status> {
        let digest = parse(&request.digest).map_err(to_status)?;
        let tracker = self.0.tracker();
        if !tracker.expire(digest) {
            return Err(Status::unavailable(format!(
                "{BLOBS_MAX} blobs are in transfer: try again later"
            )));
        }
        if request.end() != BlobFetchEnd::None {
            tracker.with(digest, |Tracked { swarm, .. }| {
                swarm.leave(&request.node);
                swarm
                    .holders
                    .extend((request.end() == BlobFetchEnd::Complete).then(|| request.node.clone()));
            });
            return Ok(BlobRoute::default());
        }
        let members = self.connected();
        let zones: Zones<'_> = members
            .iter()
            .map(|member| (member.name.as_str(), member.zone.as_str()))
            .collect();
        let parent = self
            .assign(digest, request, &members, &zones)
            .await
            .unwrap_or_default();
        let zone = zones.get(request.node.as_str()).copied().unwrap_or_default();
        let is_inside = zones.get(parent.as_str()) == Some(&zone);
        let limit = if is_inside {
            0
        } else {
            self.0.settings().limit(zone)
        };
        let inbound: u64 = tracker
            .0
            .locked()
            .values()
            .map(|tracked| tracked.swarm.inbound(zone, &zones))
            .sum();
        Ok(BlobRoute {
            node: parent,
            same_site: is_inside && !zone.is_empty(),
            bytes_per_second: limit.div_ceil(inbound.max(1)),
        })
    }

    async fn assign(
        &self,
        digest: Digest,
        request: &LocateBlobRequest,
        members: &[Member],
        zones: &Zones<'_>,
    ) -> Option<String> {
        let tracker = self.0.tracker();
        let arrived = Instant::now();
        let mut searched = tracker
            .with(digest, |tracked| Arc::clone(&tracked.searched))
            .lock_owned()
            .await;
        let has_source = tracker.with(digest, |Tracked { swarm, .. }| {
            swarm.parent(request, zones).is_some() || (request.has_origin && swarm.is_fetching(&request.node))
        });
        if searched.is_none_or(|began| !has_source && began <= arrived) {
            let began = Instant::now();
            let replies = self
                .broadcast(members, &request.digest, Operation::Stat(ImagesDone {}))
                .await;
            let holders = members
                .iter()
                .zip(replies)
                .filter(|(_, reply)| reply.as_ref().is_some_and(|reply| reply.complete));
            tracker.with(digest, |tracked| {
                tracked.swarm.holders = holders.map(|(node, _)| node.name.clone()).collect();
            });
            *searched = Some(began);
        }
        tracker.with(digest, |Tracked { swarm, .. }| {
            let parent = swarm.parent(request, zones);
            if !request.node.is_empty() && (parent.is_some() || request.has_origin) {
                swarm.join(&request.node, parent.clone(), Instant::now());
            }
            parent
        })
    }
}
