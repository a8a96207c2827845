//! Entry points for fuzzing the decoders of disk files and peer messages. Not part of the public API.

use std::{fs, path::Path};

use raft_log::codeq::Decode;

use crate::{
    inspect,
    log::codec::{LogIdRecord, PayloadRecord, VoteRecord},
    peers::{Reply, Request, message::decode},
    raft::log_id,
    snapshot::framed,
    vault::Seal,
};

/// Decodes arbitrary bytes as records of the log, also behind a header with a valid checksum.
pub fn log_record(bytes: &[u8]) {
    LogIdRecord::decode(bytes).ok();
    VoteRecord::decode(bytes).ok();
    open(bytes);
    if let Some((tag, rest)) = bytes.split_first() {
        let mut record = vec![*tag];
        record.extend(u32::try_from(rest.len()).unwrap_or(u32::MAX).to_be_bytes());
        record.extend(crc32fast::hash(&record).to_be_bytes());
        record.extend(rest);
        open(&record);
    }
}

fn open(bytes: &[u8]) {
    if let Ok(record) = PayloadRecord::decode(bytes) {
        record.open(&Seal::default(), log_id(1, 1)).ok();
    }
}

/// Decodes arbitrary bytes as a message from another server, and as its answer.
pub fn peer_message(bytes: &[u8]) {
    decode::<Request>(bytes).ok();
    decode::<Reply>(bytes).ok();
}

/// Decodes arbitrary bytes as a snapshot file, and as the content of a valid one. `file` must not be shared between calls.
pub fn snapshot(file: &Path, bytes: &[u8]) {
    let framed = framed(bytes).expect("memory takes all");
    for content in [bytes, &framed] {
        fs::write(file, content).expect("the directory takes files");
        inspect(file, None).ok();
    }
}
