//! The content of a segment: a head, the checkpoint's objects, then changes. Frames are postcard, compressed with LZ4.

use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::{
    file::{Directory, Position, Reader, Writer},
    record::{Mark, Record},
};

/// The size at which a frame is closed, before compression.
const FRAME_BYTES: usize = 256 * 1024;

#[derive(Serialize, Deserialize)]
pub(crate) enum Frame {
    Head(Mark),
    /// Uids with JSON documents.
    Objects(Vec<(String, String)>),
    CheckpointEnd,
    Changes(Vec<Record>),
}

#[derive(Clone, Copy)]
pub(crate) struct Segment {
    pub number: u64,
    pub bytes: u64,
    /// `None` if the file is damaged, or its key is lost.
    pub start: Option<Mark>,
}

/// Reads a segment's changes.
pub(crate) struct Replay {
    reader: Reader,
    batch: std::vec::IntoIter<Record>,
}

impl Frame {
    pub(crate) fn write(&self, writer: &mut Writer) -> io::Result<()> {
        let bytes = postcard::to_vec(self).map_err(io::Error::other)?;
        writer.frame(&lz4_flex::block::compress_prepend_size(&bytes))
    }

    fn read(reader: &mut Reader) -> io::Result<Option<Self>> {
        let Some(compressed) = reader.frame()? else {
            return Ok(None);
        };
        let bytes = lz4_flex::block::decompress_size_prepended(&compressed).map_err(io::Error::other)?;
        postcard::from_bytes(&bytes).map(Some).map_err(io::Error::other)
    }
}

impl Segment {
    pub(crate) fn open(directory: &Directory, number: u64) -> io::Result<Self> {
        let start = match Frame::read(&mut directory.read(number)?)? {
            Some(Frame::Head(start)) => Some(start),
            _ => None,
        };
        let bytes = fs::metadata(directory.file(number))?.len();
        Ok(Self { number, bytes, start })
    }
}

impl Replay {
    /// Passes the checkpoint to `objects`, in batches; `None` if it is incomplete.
    pub(crate) fn open(
        directory: &Directory,
        number: u64,
        mut objects: impl FnMut(Vec<(String, String)>),
    ) -> io::Result<Option<Self>> {
        let mut reader = directory.read(number)?;
        loop {
            match Frame::read(&mut reader)? {
                Some(Frame::Head(_)) => {}
                Some(Frame::Objects(batch)) => objects(batch),
                Some(Frame::CheckpointEnd) => {
                    return Ok(Some(Self {
                        reader,
                        batch: Vec::new().into_iter(),
                    }));
                }
                Some(Frame::Changes(_)) | None => return Ok(None),
            }
        }
    }

    /// The next change; `None` at the end of the intact part.
    pub(crate) fn record(&mut self) -> io::Result<Option<Record>> {
        if self.batch.len() == 0
            && let Some(Frame::Changes(records)) = Frame::read(&mut self.reader)?
        {
            self.batch = records.into_iter();
        }
        Ok(self.batch.next())
    }

    pub(crate) fn position(&self) -> Position {
        self.reader.position
    }
}

/// Groups items into batches of a frame's size.
pub(crate) fn batches<T>(
    mut items: impl Iterator<Item = T>,
    bytes_of: impl Fn(&T) -> usize,
) -> impl Iterator<Item = Vec<T>> {
    std::iter::from_fn(move || {
        let mut batch = Vec::new();
        let mut bytes = 0;
        while bytes < FRAME_BYTES
            && let Some(item) = items.next()
        {
            bytes += bytes_of(&item);
            batch.push(item);
        }
        (!batch.is_empty()).then_some(batch)
    })
}
