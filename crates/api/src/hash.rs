//! Content hashes as short words, for generated names. They are stored, so they never change.

/// Kubernetes' alphabet for generated names: without vowels and ambiguous characters.
const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// 64-bit FNV-1a over the parts, each followed by a byte that no text contains.
pub fn fnv(parts: &[&[u8]]) -> u64 {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    let mut take = |byte: u8| hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    for part in parts {
        part.iter().copied().for_each(&mut take);
        take(0xff);
    }
    hash
}

/// The number as a word of this many letters; higher digits are dropped.
pub fn word(hash: u64, letters: usize) -> String {
    // The high bits of FNV are better mixed.
    let mut rest = hash ^ (hash >> 29);
    let letter = |_| {
        let index = usize::try_from(rest % 27).unwrap_or(0);
        rest /= 27;
        char::from(ALPHABET[index])
    };
    (0..letters).map(letter).collect()
}
