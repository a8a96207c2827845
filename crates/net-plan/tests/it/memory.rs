//! The memory use of the facts of a large cluster.

use skep_api::ObjectKey;
use skep_net_plan::facts::Facts;
use skep_test_kit::heap::Counting;

use crate::cluster::{service, slice};

#[global_allocator]
static HEAP: Counting = Counting::new();

#[test]
fn ten_thousand_services_with_fifty_thousand_endpoints_take_thirty_mebibytes_at_most() {
    let mut facts = Facts::default();
    let before = HEAP.bytes();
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
    let used = (HEAP.bytes() - before) >> 20;
    assert!(used <= 30, "{used} MiB");
    assert_eq!(
        facts.slices(&ObjectKey::new("shop", "service-77"))[0]
            .endpoints
            .len(),
        5
    );
}
