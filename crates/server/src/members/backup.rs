//! Streams a backup of the whole state.

use std::{
    io::{self, Write},
    sync::Arc,
};

use skep_proto::SnapshotChunk;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    sync::{
        Semaphore,
        mpsc::{self, error::TrySendError},
    },
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::{failure::Failure, replica::Replica};

const CHUNK_BYTES: usize = 256 << 10;

/// The most chunks buffered for a slow client.
const CHUNKS_MAX: usize = 4;

type Chunk = Result<SnapshotChunk, Status>;

/// Writes the state at the client's pace.
pub(crate) fn stream(replica: &Arc<Replica>) -> ReceiverStream<Chunk> {
    // On the simulation's single thread the store writes in place, and nobody reads meanwhile.
    let is_in_place = Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread;
    let (out, pieces) = mpsc::channel(if is_in_place {
        Semaphore::MAX_PERMITS
    } else {
        CHUNKS_MAX
    });
    let store = replica.store.clone();
    let failed = out.clone();
    tokio::spawn(async move {
        let buffer = Vec::with_capacity(CHUNK_BYTES);
        if let Err(error) = store.export(ChunkWriter { buffer, out }).await {
            // The client may have disconnected.
            drop(
                failed
                    .send(Err(Failure::Internal(error.to_string()).into()))
                    .await,
            );
        }
    });
    ReceiverStream::new(pieces)
}

struct ChunkWriter {
    buffer: Vec<u8>,
    out: mpsc::Sender<Chunk>,
}

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(CHUNK_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        if self.buffer.len() == CHUNK_BYTES {
            self.flush()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let data = std::mem::replace(&mut self.buffer, Vec::with_capacity(CHUNK_BYTES));
        let gone = || io::Error::new(io::ErrorKind::BrokenPipe, "the client is gone");
        match self.out.try_send(Ok(SnapshotChunk { data })) {
            Err(TrySendError::Full(piece)) => self.out.blocking_send(piece).map_err(|_| gone()),
            sent => sent.map_err(|_| gone()),
        }
    }
}
