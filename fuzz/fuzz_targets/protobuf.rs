//! See `skep_fuzz::protobuf`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| skep_fuzz::protobuf(bytes));
