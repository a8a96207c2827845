//! The machine of a server: its directory, where its tasks run, and how it crashes.

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use skep_store::{OpenError, Store, StoreConfig};
use tempfile::TempDir;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    time::{sleep, timeout},
};

use crate::{
    files::{copy, fast_directory},
    wait::TIMEOUT,
};

pub(crate) enum Host {
    /// Each run has a runtime of its own, whose sudden end is the crash.
    Threaded { dir: TempDir, runtime: Option<Runtime> },
    /// Runs on the caller's runtime. The run after a crash begins with a copy of the directory.
    Simulated { dir: PathBuf, crashes: u32 },
}

/// A copy of a server's disk.
pub struct Image(Host);

impl Host {
    pub(crate) fn threaded() -> Self {
        Self::Threaded {
            dir: fast_directory(),
            runtime: None,
        }
    }

    pub(crate) fn simulated(root: &Path, id: u64) -> Self {
        Self::Simulated {
            dir: root.join(format!("server-{id}.0")),
            crashes: 0,
        }
    }

    pub(crate) fn dir(&self) -> &Path {
        match self {
            Self::Threaded { dir, .. } => dir.path(),
            Self::Simulated { dir, .. } => dir,
        }
    }

    /// Opens the store; returns it with the runtime of its tasks.
    pub(crate) async fn open(&mut self, config: StoreConfig) -> Result<(Store, Handle), OpenError> {
        let Self::Threaded { runtime, .. } = self else {
            return Ok((Store::open(config).await?, Handle::current()));
        };
        let own = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let handle = own.handle().clone();
        let opened = timeout(TIMEOUT, handle.spawn(open_when_free(config))).await;
        *runtime = Some(own);
        Ok((opened.expect("the store opens in time").unwrap()?, handle))
    }

    /// Ends a store that the network no longer reaches.
    pub(crate) fn crash(&mut self, store: Store) {
        let Self::Simulated { dir, crashes } = self else {
            drop(store);
            self.end_runtime();
            return;
        };
        let old = dir.clone();
        *crashes += 1;
        dir.set_extension(crashes.to_string());
        copy(&old, dir);
        // The remaining tasks cannot reach anybody, and their directory is no longer used.
        tokio::spawn(async move {
            store.shutdown().await;
            fs::remove_dir_all(old).ok();
        });
    }

    /// Replaces the directory of a stopped server by a copy of `image`. The tasks of a crashed run may still use the old one.
    pub(crate) fn restore(&mut self, image: &Image) {
        match self {
            Self::Threaded { dir, .. } => *dir = fast_directory(),
            Self::Simulated { dir, crashes } => {
                *crashes += 1;
                dir.set_extension(crashes.to_string());
            }
        }
        copy(image.0.dir(), self.dir());
    }

    /// Copies the directory of a stopped server.
    pub(crate) fn image(&mut self) -> Image {
        let image = match self {
            Self::Threaded { .. } => Self::threaded(),
            Self::Simulated { dir, crashes } => {
                *crashes += 1;
                Self::Simulated {
                    dir: dir.with_extension(crashes.to_string()),
                    crashes: 0,
                }
            }
        };
        copy(self.dir(), image.dir());
        Image(image)
    }

    pub(crate) async fn shut_down(&self, store: Store) {
        match self {
            Self::Threaded {
                runtime: Some(runtime),
                ..
            } => runtime.spawn(store.shutdown()).await.unwrap(),
            _ => store.shutdown().await,
        }
    }

    pub(crate) fn end_runtime(&mut self) {
        if let Self::Threaded { runtime, .. } = self
            && let Some(runtime) = runtime.take()
        {
            runtime.shutdown_background();
        }
    }
}

/// A crashed server unlocks its directory when its last task has ended.
async fn open_when_free(config: StoreConfig) -> Result<Store, OpenError> {
    loop {
        match Store::open(config.clone()).await {
            Err(OpenError::Locked { .. }) => sleep(Duration::from_millis(5)).await,
            opened => return opened,
        }
    }
}
