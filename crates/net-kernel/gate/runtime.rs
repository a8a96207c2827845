//! Symbols that the compiler expects from libc and std: memory functions and the personality routine.

use core::ffi::c_void;

/// Referred to by the tables of the precompiled `core`; never called, as a panic ends the process.
#[unsafe(no_mangle)]
extern "C" fn rust_eh_personality() {}

/// # Safety
///
/// As in C.
#[unsafe(no_mangle)]
unsafe extern "C" fn memcpy(to: *mut c_void, from: *const c_void, length: usize) -> *mut c_void {
    for at in 0..length {
        // SAFETY: the caller vouches for both ranges.
        unsafe { *to.cast::<u8>().add(at) = *from.cast::<u8>().add(at) };
    }
    to
}

/// # Safety
///
/// As in C.
#[unsafe(no_mangle)]
unsafe extern "C" fn memset(to: *mut c_void, byte: i32, length: usize) -> *mut c_void {
    for at in 0..length {
        // SAFETY: the caller vouches for the range.
        unsafe { *to.cast::<u8>().add(at) = byte as u8 };
    }
    to
}

/// # Safety
///
/// As in C.
#[unsafe(no_mangle)]
unsafe extern "C" fn memcmp(left: *const c_void, right: *const c_void, length: usize) -> i32 {
    for at in 0..length {
        // SAFETY: the caller vouches for both ranges.
        let (left, right) = unsafe { (*left.cast::<u8>().add(at), *right.cast::<u8>().add(at)) };
        if left != right {
            return i32::from(left) - i32::from(right);
        }
    }
    0
}

/// # Safety
///
/// As in C.
#[unsafe(no_mangle)]
unsafe extern "C" fn bcmp(left: *const c_void, right: *const c_void, length: usize) -> i32 {
    // SAFETY: the caller vouches for both ranges.
    unsafe { memcmp(left, right, length) }
}
