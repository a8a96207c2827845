//! Key files that are sealed to the machine's TPM.
//!
//! One [`MachineKey`] encrypts the key files of a data directory, and the directory's [`Seal`] holds that key as a credential of
//! `systemd-creds`. [`read()`] takes plain and sealed files alike, so a directory works at every step of a conversion.

mod creds;
mod file;
mod key;
mod scope;
mod seal;

pub use file::{KeyFiles, erase, read, read_to_string, write};
pub use key::MachineKey;
pub use scope::Scope;
pub use seal::{Credential, Seal};
