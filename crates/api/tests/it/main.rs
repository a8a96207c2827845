//! Tests of the API types: decoding, defaults, validation, merges and formats.

mod admit;
mod custom;
mod documents;
mod explain;
mod formats;
mod jobs;
mod manifests;
mod merge;
mod merge_laws;
mod network;
mod policy;
mod rollouts;
mod scheduling;
mod sets;
mod storage;
mod stored;
mod update;
mod yaml;
