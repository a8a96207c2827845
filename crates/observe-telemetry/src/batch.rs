//! [`Batch`]: the body of one request, and the packing of items into bodies of bounded size.

use std::io::{self, Read, Write};

use bytes::Bytes;
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use prost::Message;

use crate::otlp::{Request, Resource, ResourceItems, Scope, ScopeItems};

/// Before compression, unless a single item is larger. New Relic's limit, the lowest known, is 1 MB.
pub(crate) const BYTES_MAX: usize = 768 << 10;

/// An export request in Protobuf, compressed with gzip.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch(pub(crate) Bytes);

/// Packs encoded items into batches.
pub(crate) struct Packer {
    scope: &'static str,
    request: Request,
    bytes: usize,
    batches: Vec<Batch>,
}

impl Batch {
    pub(crate) fn compress(request: &[u8]) -> Self {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let compressed = encoder.write_all(request).and_then(|()| encoder.finish());
        Self(compressed.expect("writing to memory cannot fail").into())
    }

    /// Fails if the checksum does not match.
    pub(crate) fn decompress(&self) -> io::Result<Vec<u8>> {
        let mut request = Vec::new();
        GzDecoder::new(&self.0[..]).read_to_end(&mut request)?;
        Ok(request)
    }
}

impl Packer {
    pub(crate) fn new(scope: &'static str) -> Self {
        Self {
            scope,
            request: Request::default(),
            bytes: 0,
            batches: Vec::new(),
        }
    }

    /// Consecutive items of one resource share its entry.
    pub(crate) fn add(&mut self, resource: &Resource, item: &impl Message) {
        let item = item.encode_to_vec();
        if self.bytes + item.len() > BYTES_MAX {
            self.flush();
        }
        let last = self
            .request
            .resources
            .last()
            .and_then(|last| last.resource.as_ref());
        if last.is_none_or(|last| last.attributes != resource.attributes) {
            let scope = Some(Scope {
                name: self.scope.to_owned(),
            });
            self.bytes += resource.encoded_len();
            self.request.resources.push(ResourceItems {
                resource: Some(resource.clone()),
                scopes: vec![ScopeItems {
                    scope,
                    items: Vec::new(),
                }],
            });
        }
        // With its tag and length.
        self.bytes += item.len() + 4;
        let entry = self
            .request
            .resources
            .last_mut()
            .expect("there is an entry by now");
        entry.scopes[0].items.push(item);
    }

    pub(crate) fn finish(mut self) -> Vec<Batch> {
        self.flush();
        self.batches
    }

    fn flush(&mut self) {
        if std::mem::take(&mut self.bytes) > 0 {
            self.batches.push(Batch::compress(
                &std::mem::take(&mut self.request).encode_to_vec(),
            ));
        }
    }
}
