//! Random bearer tokens.

/// 256 random bits, as 64 hexadecimal digits.
pub fn random_token() -> String {
    rand::random::<[u8; 32]>()
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
