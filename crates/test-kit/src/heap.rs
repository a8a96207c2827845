//! An allocator that counts, for budgets that do not depend on the machine. Each test has a process of its own.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

/// To be declared as a test program's `#[global_allocator]`.
#[derive(Debug, Default)]
pub struct Counting {
    bytes: AtomicUsize,
    allocations: AtomicUsize,
}

impl Counting {
    /// With both counts at zero.
    pub const fn new() -> Self {
        Self {
            bytes: AtomicUsize::new(0),
            allocations: AtomicUsize::new(0),
        }
    }

    /// The bytes that the process has allocated and not freed yet.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Relaxed)
    }

    /// The number of allocations so far. Resizing counts as one.
    pub fn allocations(&self) -> usize {
        self.allocations.load(Relaxed)
    }
}

#[expect(
    unsafe_code,
    reason = "it counts, and leaves the rest to the system's allocator"
)]
// SAFETY: every call is passed on as it is.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        self.bytes.fetch_add(layout.size(), Relaxed);
        self.allocations.fetch_add(1, Relaxed);
        // SAFETY: the caller keeps what the trait asks for.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        self.bytes.fetch_sub(layout.size(), Relaxed);
        // SAFETY: the caller keeps what the trait asks for.
        unsafe { System.dealloc(pointer, layout) }
    }
}

/// Fails above the budget, and a fifth below it: then the budget is to follow.
///
/// # Panics
/// In both cases.
#[track_caller]
pub fn assert_budget(what: &str, count: usize, budget: usize) {
    assert!(
        count <= budget,
        "{what}: {count}, more than the budget of {budget}"
    );
    assert!(
        count >= budget / 5 * 4,
        "{what}: only {count}, so lower the budget of {budget}"
    );
}
