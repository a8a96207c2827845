//! See `skep_fuzz::annotations`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| skep_fuzz::annotations(bytes));
