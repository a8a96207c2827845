//! The patches of bundle format 1, which are only read: byte ranges of older layers, and the new bytes between them.

use futures::{StreamExt, TryStreamExt, stream};
use serde::Deserialize;
use skep_image_registry::{ByteStream, Descriptor, Error};

#[derive(Clone, Debug, Deserialize)]
pub(crate) struct Splice {
    /// The older layers, and last the blob with the new bytes.
    inputs: Vec<Descriptor>,
    ranges: Vec<Range>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
struct Range {
    input: usize,
    offset: u64,
    length: u64,
}

impl Splice {
    pub(super) fn used_inputs(&self) -> Vec<&Descriptor> {
        let is_used = |(index, _): &(usize, _)| self.ranges.iter().any(|range| range.input == *index);
        self.inputs
            .iter()
            .enumerate()
            .filter(is_used)
            .map(|(_, input)| input)
            .collect()
    }

    /// The layer from `offset` on; `None` if a range names no input. `read` opens an input at an offset.
    pub(super) fn stream(
        &self,
        offset: u64,
        read: impl Fn(&Descriptor, u64) -> ByteStream,
    ) -> Option<ByteStream> {
        let mut parts = Vec::new();
        let mut skip = offset;
        for range in &self.ranges {
            let skipped = skip.min(range.length);
            skip -= skipped;
            let content = read(
                self.inputs.get(range.input)?,
                range.offset.saturating_add(skipped),
            );
            parts.push(take(content, range.length - skipped));
        }
        Some(stream::iter(parts).flatten().boxed())
    }
}

/// Exactly the first `length` bytes: after a short range, all later bytes would be misplaced.
fn take(content: ByteStream, length: u64) -> ByteStream {
    let step = |(mut content, left): (ByteStream, u64)| async move {
        if left == 0 {
            return Ok(None);
        }
        let short = || Error::Unavailable("a layer of the delta's base ended early".to_owned());
        let chunk = content.try_next().await?.ok_or_else(short)?;
        let taken = left.min(chunk.len() as u64);
        Ok(Some((chunk.slice(..taken as usize), (content, left - taken))))
    };
    stream::try_unfold((content, length), step).boxed()
}
