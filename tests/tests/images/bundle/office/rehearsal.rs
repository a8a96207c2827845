//! Compares the rehearsal of each release with what a real site then does.

use skep_tests::{Cluster, Loopback};

use super::{Publisher, till};
use crate::bundle::assert_has;

#[test]
fn a_release_fails_at_a_site_exactly_if_its_rehearsal_has() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = Cluster::start();
    let good = |version| till(version, "exec /start", "");
    let with = |more| till("x", "exec /start", more);
    publisher.release("shop-0", &good("0"), "");
    publisher.subscribe(
        &site,
        "york",
        &format!(
            "--channel {} --cluster-admin --interval 1s --timeout 15s --share state",
            publisher.url
        ),
    );
    publisher.awaits("is healthy on all 1 sites");
    site.apply("{apiVersion: v1, kind: ResourceQuota, metadata: {name: shop}, spec: {hard: {services: 0}}}");
    site.ok(&[
        "label",
        "namespace",
        "default",
        "pod-security.kubernetes.io/enforce=baseline",
        "--overwrite",
    ]);
    let service =
        "---\n{apiVersion: v1, kind: Service, metadata: {name: till}, spec: {ports: [{port: 80}]}}\n";
    let with_claim = |claim: &str| {
        good("y").replace("claimName: data", "claimName: more")
            + &format!(
                "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: more}}, spec: {{{claim} accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}}}\n"
            )
    };
    let releases = [
        (good("1"), ""),
        (
            with("resources: {requests: {memory: 4Ti}}"),
            "MiB of memory for deployment/till",
        ),
        (
            with("securityContext: {privileged: true}"),
            "violates PodSecurity",
        ),
        (good("4") + service, "exceeded quota"),
        (good("5").replace("app: till", "app: other"), "immutable"),
        (
            with_claim("storageClassName: unknown,").replace("more", "lost"),
            "has no node for deployment/till",
        ),
        (with_claim(""), ""),
    ];
    let rehearse = "skep fleet publish shop next.bundle --dry-run";
    for (manifests, reason) in releases {
        publisher.bundle("next", &manifests, "");
        let answer = publisher.until(
            &format!("skep fleet open shop york -- skep get quota && {rehearse}"),
            &["services", "0 unknown"],
        );
        let (summary, step) = if reason.is_empty() {
            ("1 fit", "Healthy")
        } else {
            ("1 would fail", "Failed")
        };
        assert_has(&answer, &[summary, reason]);
        if !reason.is_empty() {
            office.refuses("skep fleet publish shop next.bundle", "is not published");
        }
        office.ok("skep fleet publish shop next.bundle --force --min-healthy 0s");
        publisher.until("skep fleet status --channel shop", &[&format!("york {step}")]);
    }
    publisher.bundle("next", &good("9"), "");
    publisher.until(rehearse, &["york: would no longer use the claim default/more"]);
    office.ok("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out new.key");
    publisher.bundle("next", &with_claim(""), "--key new.key");
    publisher.enroll("bath");
    office.refuses(
        &format!("{rehearse} --skip-signature"),
        "fails york: trusts another key unknown bath: shares no copy",
    );
}
