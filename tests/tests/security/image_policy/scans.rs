//! Scan reports, from the upload to the refusal.

use serde_json::json;
use skep_tests::{assert_fails, registry::Registry};

use super::{Site, passes, publisher::Publisher};

#[test]
fn an_image_needs_a_recent_scan_without_severe_findings() {
    let site = Site::start();
    let publisher = Publisher::new(Registry::start());
    let image = publisher.push("1", "scanned");
    let other = publisher.push("2", "other");
    let upload = |severity, days_ago| site.with_file("image report", &image.scan(severity, days_ago));
    let verify = || site.skep(&format!("image verify {}", image.name));
    passes(site.policy(&json!({"scan": {"maxAge": "7d"}})));
    assert_fails(&site.try_image(&image.name), "has no scan report");
    passes(upload("HIGH", 10));
    assert_fails(
        &site.try_image(&image.name),
        "was scanned 10d ago, and maxAge is 7d",
    );
    passes(upload("CRITICAL", 2));
    assert_fails(
        &site.try_image(&image.name),
        "above High: TEST-1 (Critical, busybox, no fix)",
    );
    assert_fails(&verify(), "above High: TEST-1");
    assert_fails(&upload("LOW", 3), "is of a later scan");
    assert_fails(&upload("LOW", -3), "is in the future");
    passes(upload("HIGH", 1));
    passes(site.try_image(&image.name));
    assert_eq!(
        passes(verify()),
        format!("{} is allowed in namespace default\n", image.pinned())
    );
    assert!(site.ok("describe scanreports").contains("TEST-1"));

    let mut unpushed = other.scan("LOW", 0);
    unpushed["Metadata"] = json!({"ImageID": other.digest});
    assert_fails(&site.with_file("image report", &unpushed), "name it with --image");
    let upload_as = |name| site.with_file(&format!("image report --print --image {name}"), &unpushed);
    assert_fails(&upload_as(&image.name), "is not the image that was scanned");
    site.0.apply(&passes(upload_as(&other.name)));
    passes(site.try_image(&other.name));
}
