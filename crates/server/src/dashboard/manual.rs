//! Serves the manual, a site that mdBook has built, from the archive in the program.

use std::{
    io,
    ops::Range,
    sync::{Arc, Weak},
};

use bytes::Bytes;
use http::{StatusCode, header};
use skep_server_rest::ApiError;
use tokio::sync::Mutex;

use super::{Response, content, not_found, set};

/// mdBook needs inline scripts. The sandbox gives them an origin of their own, so that they cannot read the dashboard's token.
const CONTENT_SECURITY_POLICY: &str = "sandbox allow-scripts allow-forms; default-src 'none'; script-src 'self' 'unsafe-inline'; \
    style-src 'self' 'unsafe-inline'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(crate) struct Manual {
    compressed: &'static [u8],
    /// The responses in flight share one decompressed archive, which is freed with the last of them.
    tar: Arc<Mutex<Weak<Vec<u8>>>>,
}

struct File {
    tar: Arc<Vec<u8>>,
    range: Range<usize>,
}

impl Manual {
    pub(crate) fn new(compressed: &'static [u8]) -> Self {
        Self {
            compressed,
            tar: Arc::default(),
        }
    }

    /// The empty path is the first page.
    pub(super) async fn answer(&self, path: &str) -> Result<Response, ApiError> {
        if self.compressed.is_empty() {
            return Err(ApiError::new(
                StatusCode::NOT_FOUND,
                "this program was built without the manual: read docs/ in its source, or build it with ./dev",
            ));
        }
        let path = if path.is_empty() { "index.html" } else { path };
        let file = self.find(path).await.map_err(|error| {
            ApiError::new(
                StatusCode::INTERNAL_SERVER_ERROR,
                format!("cannot unpack the manual: {error}"),
            )
        })?;
        let mut response = content(
            super::files::media_type(path),
            Bytes::from_owner(file.ok_or_else(not_found)?),
        );
        set(
            &mut response,
            header::CONTENT_SECURITY_POLICY,
            CONTENT_SECURITY_POLICY,
        );
        set(&mut response, header::CACHE_CONTROL, "max-age=600");
        Ok(response)
    }

    async fn find(&self, path: &str) -> io::Result<Option<File>> {
        let tar = self.decompressed().await?;
        let mut archive = tar::Archive::new(io::Cursor::new(tar.as_slice()));
        for entry in archive.entries_with_seek()? {
            let entry = entry?;
            if entry.header().entry_type().is_file()
                && entry.path_bytes().strip_prefix(b"./") == Some(path.as_bytes())
            {
                let start = entry.raw_file_position() as usize;
                return Ok(Some(File {
                    tar: tar.clone(),
                    range: start..start + entry.size() as usize,
                }));
            }
        }
        Ok(None)
    }

    async fn decompressed(&self) -> io::Result<Arc<Vec<u8>>> {
        let mut shared = self.tar.clone().lock_owned().await;
        if let Some(tar) = shared.upgrade() {
            return Ok(tar);
        }
        let compressed = self.compressed;
        // The thread holds the lock: a client that hangs up cannot start a second one.
        let decompress = move || {
            let tar = Arc::new(zstd::decode_all(compressed)?);
            *shared = Arc::downgrade(&tar);
            Ok(tar)
        };
        tokio::task::spawn_blocking(decompress).await?
    }
}

impl AsRef<[u8]> for File {
    fn as_ref(&self) -> &[u8] {
        &self.tar[self.range.clone()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn readers_share_one_copy_which_ends_with_the_last_of_them() {
        let mut archive = tar::Builder::new(Vec::new());
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..8].copy_from_slice(b"./a.html");
        header.set_size(4);
        header.set_cksum();
        archive.append(&header, &b"page"[..]).unwrap();
        let manual = Manual::new(
            zstd::encode_all(&archive.into_inner().unwrap()[..], 1)
                .unwrap()
                .leak(),
        );

        let first = manual.find("a.html").await.unwrap().unwrap();
        let second = manual.find("a.html").await.unwrap().unwrap();
        assert_eq!(first.as_ref(), b"page");
        assert!(Arc::ptr_eq(&first.tar, &second.tar));
        assert!(manual.find("../a.html").await.unwrap().is_none());
        drop((first, second));
        assert_eq!(manual.tar.lock().await.strong_count(), 0);
    }
}
