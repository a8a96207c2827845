//! See `skep_fuzz::editor`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| skep_fuzz::editor(bytes));
