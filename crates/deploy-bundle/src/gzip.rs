//! Parallel, rsyncable gzip: content-defined chunks are deflated independently, into one ordinary gzip member.
//!
//! A local change of the input thus changes the output only locally, which deltas rely on. The output does not depend on
//! the number of threads. Not zstd, because engines before Docker 23 cannot unpack it.

use std::{
    collections::VecDeque,
    io::{self, Read, Write},
    num::NonZero,
    thread,
};

use fastcdc::v2020::StreamCDC;
use flate2::{Compress, Compression, Crc, FlushCompress};

/// Deflate, without name and time (RFC 1952).
const HEADER: [u8; 10] = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff];
const EMPTY_FINAL_BLOCK: [u8; 2] = [3, 0];
const CHUNK_BYTES_AVERAGE: usize = 128 << 10;
const CHUNKS_PER_THREAD: usize = 8;
/// The fastest level with dynamic Huffman codes.
const LEVEL: u32 = 2;

pub(crate) fn compress(input: impl Read, output: &mut impl Write) -> io::Result<()> {
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let mut chunks = StreamCDC::new(
        input,
        CHUNK_BYTES_AVERAGE / 2,
        CHUNK_BYTES_AVERAGE,
        CHUNK_BYTES_AVERAGE * 4,
    )
    .fuse();
    let mut crc = Crc::new();
    let mut running = VecDeque::new();
    output.write_all(&HEADER)?;
    loop {
        let batch = chunks
            .by_ref()
            .take(CHUNKS_PER_THREAD)
            .map(|chunk| Ok(chunk?.data));
        let batch: Vec<Vec<u8>> = batch.collect::<io::Result<_>>()?;
        let is_last = batch.len() < CHUNKS_PER_THREAD;
        batch.iter().for_each(|chunk| crc.update(chunk));
        running.push_back(thread::Builder::new().spawn(move || deflate(&batch))?);
        let due = running.len().saturating_sub(if is_last { 0 } else { threads });
        for thread in running.drain(..due) {
            output.write_all(&thread.join().expect("deflating does not panic")?)?;
        }
        if is_last {
            return output.write_all(
                &[
                    &EMPTY_FINAL_BLOCK[..],
                    &crc.sum().to_le_bytes(),
                    &crc.amount().to_le_bytes(),
                ]
                .concat(),
            );
        }
    }
}

fn deflate(chunks: &[Vec<u8>]) -> io::Result<Vec<u8>> {
    let mut output = Vec::new();
    for chunk in chunks {
        // Above deflate's worst case, so that one call takes the whole chunk.
        output.reserve(chunk.len() + chunk.len() / 4 + 1024);
        Compress::new(Compression::new(LEVEL), false).compress_vec(
            chunk,
            &mut output,
            FlushCompress::Sync,
        )?;
    }
    Ok(output)
}

#[cfg(test)]
mod tests {
    use flate2::read::GzDecoder;
    use rand::{Rng, SeedableRng, rngs::SmallRng};

    use super::*;

    #[test]
    fn output_is_one_gzip_member() {
        let mut noise = vec![0; 5 << 20];
        SmallRng::seed_from_u64(1).fill_bytes(&mut noise);
        for input in [Vec::new(), vec![1], vec![0; 4 << 20], noise] {
            let mut packed = Vec::new();
            let mut unpacked = Vec::new();
            compress(&input[..], &mut packed).unwrap();
            GzDecoder::new(&packed[..]).read_to_end(&mut unpacked).unwrap();
            assert!(unpacked == input, "{} bytes", input.len());
        }
    }
}
