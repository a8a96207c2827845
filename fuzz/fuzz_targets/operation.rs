//! See `skep_fuzz::operation`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| skep_fuzz::operation(bytes));
