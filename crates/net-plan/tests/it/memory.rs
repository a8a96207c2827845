//! The memory use of the facts of a large cluster.

use std::{
    alloc::{GlobalAlloc, Layout, System},
    sync::atomic::{AtomicUsize, Ordering},
};

use skep_api::ObjectKey;
use skep_net_plan::facts::Facts;

use crate::cluster::{service, slice};

/// Bytes that the process has allocated and not freed yet.
static USED: AtomicUsize = AtomicUsize::new(0);

struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

#[expect(
    unsafe_code,
    reason = "an allocator that counts, and leaves the rest to the system's"
)]
// SAFETY: every call is passed on as it is.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        USED.fetch_add(layout.size(), Ordering::Relaxed);
        // SAFETY: the caller keeps what the trait asks for.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        USED.fetch_sub(layout.size(), Ordering::Relaxed);
        // SAFETY: the caller keeps what the trait asks for.
        unsafe { System.dealloc(pointer, layout) }
    }
}

#[test]
fn ten_thousand_services_with_fifty_thousand_endpoints_take_thirty_mebibytes_at_most() {
    let mut facts = Facts::default();
    let before = USED.load(Ordering::Relaxed);
    for n in 0..10_000 {
        let name = format!("service-{n}");
        let cluster_ip = format!("10.96.{}.{}", n / 250, n % 250);
        facts.set(&service(
            &name,
            serde_json::json!({"clusterIP": cluster_ip, "clusterIPs": [cluster_ip]}),
        ));
        let endpoints: Vec<_> = (0..5)
            .map(|i| format!("10.{}.{}.{}@node-{i}", 64 + i, n / 250, n % 250))
            .collect();
        let endpoints: Vec<_> = endpoints.iter().map(String::as_str).collect();
        facts.set(&slice(&name, &endpoints));
    }
    let used = (USED.load(Ordering::Relaxed) - before) >> 20;
    assert!(used <= 30, "{used} MiB");
    assert_eq!(
        facts.slices(&ObjectKey::new("shop", "service-77"))[0]
            .endpoints
            .len(),
        5
    );
}
