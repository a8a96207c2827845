//! The rules of policies and the formats of scanners. Signatures by cosign itself are tested with whole clusters.
#![expect(clippy::unwrap_used, reason = "in a test, what must work is unwrapped")]

mod checker;
mod scan;
