//! Guesses by size which older blobs a new one was derived from.

/// Smaller blobs are sent whole.
pub const BLOB_BYTES_MIN: u64 = 128 << 10;

const BASES_MAX: usize = 2;

/// Of candidates with their sizes, the few that are closest to `size`, within a factor of three.
pub fn likely_bases<T>(size: u64, candidates: impl IntoIterator<Item = (T, u64)>) -> Vec<T> {
    let mut candidates = Vec::from_iter(candidates);
    candidates.retain(|(_, theirs)| (size / 3..size.saturating_mul(3)).contains(theirs));
    candidates.sort_by_key(|(_, theirs)| theirs.abs_diff(size));
    candidates
        .into_iter()
        .take(BASES_MAX)
        .map(|(base, _)| base)
        .collect()
}
