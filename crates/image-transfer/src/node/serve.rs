//! Answers the requests of servers and other nodes.

use std::{fs::File, sync::Arc, time::Duration};

use skep_image_registry::{Digest, Error, Result};
use skep_proto::{BlobReply, BlobRequest, ReadBlob, WriteBlob, blob_request::Operation};
use tokio::time::{Instant, sleep};

use super::{Node, disk};
use crate::{
    status::{parse, to_reply},
    throttle::PIECE_BYTES_MAX,
};

/// How long a request waits for work in progress before it is answered with the state so far.
pub(super) const LONG_POLL: Duration = Duration::from_secs(1);
const GROWTH_POLL: Duration = Duration::from_millis(20);

impl Node {
    /// Executes a request that the caller has authorized.
    pub async fn answer(&self, request: BlobRequest) -> BlobReply {
        self.execute(request).await.unwrap_or_else(to_reply)
    }

    async fn execute(&self, request: BlobRequest) -> Result<BlobReply> {
        let digest = parse(&request.digest);
        let unknown = || Error::Invalid("unknown request: upgrade skep on this node".to_owned());
        match request.operation.ok_or_else(unknown)? {
            Operation::Stat(_) => Ok(self.stat(digest?)),
            Operation::Introduce(_) => self.introduce(digest?).await,
            Operation::Read(read) if u64::from(read.length) > PIECE_BYTES_MAX => {
                Err(Error::Invalid(format!("length: at most {PIECE_BYTES_MAX} bytes")))
            }
            Operation::Read(read) if read.patch.is_empty() => self.read(digest?, &read).await,
            Operation::Read(read) => self.read_patch(digest?, &read).await,
            Operation::Diff(signature) => self
                .start_patch(digest?, signature)
                .map(|()| BlobReply::default()),
            Operation::Verify(_) => self.store().verify(digest?).await.map(|()| BlobReply::default()),
            Operation::Write(write) => self.write(digest?, write).await,
            Operation::Hold(hold) => Ok(BlobReply {
                held: Some(self.hold(&hold).await),
                ..BlobReply::default()
            }),
            Operation::Collect(_) => {
                self.0.collect.notify_one();
                Ok(BlobReply::default())
            }
        }
    }

    /// Delays the blob's collection: the caller is about to rely on it.
    fn stat(&self, digest: Digest) -> BlobReply {
        self.store().touch(digest);
        let size = self.store().size(digest);
        BlobReply {
            complete: size.is_some(),
            size: size.unwrap_or_else(|| disk::length(&self.store().partial_path(digest))),
            ..BlobReply::default()
        }
    }

    /// Also reads a blob that is still arriving.
    async fn read(&self, digest: Digest, read: &ReadBlob) -> Result<BlobReply> {
        let began = Instant::now();
        let end = read.offset.saturating_add(read.length.into());
        while began.elapsed() < LONG_POLL {
            let is_arriving = self.0.fetches.is_running(digest);
            for path in [self.store().path(digest), self.store().partial_path(digest)] {
                if disk::length(&path) >= end
                    && let Ok(file) = File::open(&path)
                {
                    let data = disk::read_at(Arc::new(file), read.offset, read.length).await;
                    return Ok(BlobReply {
                        data: data.map_err(Error::disk(&path))?,
                        ..BlobReply::default()
                    });
                }
            }
            if !is_arriving {
                // A truncated copy is discarded.
                self.store().verify(digest).await?;
                return Err(Error::Invalid(format!("{digest} has fewer than {end} bytes")));
            }
            sleep(GROWTH_POLL).await;
        }
        Ok(BlobReply::default())
    }

    async fn write(&self, digest: Digest, write: WriteBlob) -> Result<BlobReply> {
        let _only_writer = self.0.fetches.lock(digest).await;
        let stat = self.stat(digest);
        let path = self.store().partial_path(digest);
        if stat.complete {
            return Ok(stat);
        }
        if write.offset > stat.size {
            return Err(Error::Unavailable(format!(
                "the upload of {digest} has to resume at byte {}",
                stat.size
            )));
        }
        disk::write_at(&path, write.offset, write.data.into()).await?;
        if write.last {
            self.store()
                .adopt(&path, digest)
                .await
                .inspect_err(|_| disk::discard(&path))?;
        }
        Ok(self.stat(digest))
    }
}
