//! See `skep_fuzz::spdy`.

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| skep_fuzz::spdy(bytes));
