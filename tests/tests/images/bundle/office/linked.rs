//! Sites with a link: their causes, their copies, and requests to them.

use skep_tests::{Cluster, ControlPlane, Loopback, kubernetes::in_repository};

use super::{super::applications::map, PASSWORD, Publisher, till};
use crate::bundle::assert_has;

const OF_YORK: &str = "skep fleet status --channel shop --site york";
const OPEN: &str = "skep fleet open shop york --";

/// A site with an engine, on which a till runs.
fn york(publisher: &Publisher, flags: &str) -> Cluster {
    let site = Cluster::start();
    publisher.release("shop-1", &till("one", "exec /start", ""), "");
    publisher.subscribe(
        &site,
        "york",
        &format!("--channel {} --cluster-admin {flags}", publisher.url),
    );
    publisher.awaits("is healthy on all 1 sites");
    site
}

#[test]
fn a_copy_answers_as_its_site_does_and_takes_no_write() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = york(&publisher, "--interval 2s --share logs");
    let definition = super::super::applications::DEFINITION.rsplit_once("---").unwrap();
    for manifest in [
        definition.0,
        definition.1,
        "{apiVersion: v1, kind: LimitRange, metadata: {name: all}, spec: {limits: [{type: Container, default: {cpu: 1}}]}}",
    ] {
        site.apply(manifest);
    }
    publisher.until(
        &format!("{OPEN} sh -c 'skep logs deployment/till; skep get limitrange'"),
        &[
            "read-only copy of site york",
            "till one logs in with [removed]",
            "NAME",
        ],
    );
    let kubectl = in_repository("target/clients/bin/kubectl-newest");
    let listed = "get pods,deployments,pvc,pv,nodes,secrets,applications.argoproj.io,limitranges -A -o name";
    let live = publisher.at(&site, &format!("skep {listed}"));
    let copied = |program: &str| office.ok(&format!("{OPEN} {program} {listed} 2>/dev/null"));
    let own = Vec::from_iter(live.lines().filter(|line| !line.starts_with("secret/skep")));
    for text in [copied("skep"), copied(&kubectl.display().to_string())] {
        assert_has(&text, &own);
    }
    office.prints(
        &format!("{OPEN} {} get pods", kubectl.display()),
        &["Warning: this is a read-only copy of site york", "1/1 Running"],
    );
    office.prints(
        &format!("{OPEN} sh -c 'skep describe deployment till; skep app status shop'"),
        &["1 available", "Healthy"],
    );
    let status = office.ok(&format!("{OPEN} skep status || true"));
    assert!(
        !status.contains("incomplete") && !status.contains("NodeSilent"),
        "{status}"
    );
    for command in [
        "delete deployment till",
        "exec deployment/till -- true",
        "create configmap x --dry-run=server",
    ] {
        office.refuses(
            &format!("{OPEN} skep {command}"),
            "`skep fleet ask` sends a request there",
        );
    }
    publisher.knows_no_password();

    office.refuses(
        "mkdir -p data/server; skep app serve-copy data",
        "cannot read the copy",
    );
    assert!(office.path("data/server").is_dir(), "only a copy is deleted");

    publisher.at(&site, "skep set env deployment/till HOTFIX=1");
    publisher.until(
        "skep fleet status --channel shop --problems",
        &["Degraded york: drift in default/shop: deployment.apps/till"],
    );
    publisher.at(&site, "skep annotate app shop skep.io/share=health --overwrite");
    publisher.until(&format!("{OPEN} true"), &["the channel has no copy of site york"]);
    assert!(!publisher.status("-o json").contains("details"));
}

#[test]
fn the_office_names_the_cause_during_a_release_after_its_rollback_and_between_crashes() {
    let publisher = Publisher::open(&Loopback);
    let site = york(&publisher, "--interval 2s --timeout 20s");
    let probe = "readinessProbe: {periodSeconds: 1, exec: {command: [sh, -c, 'test -e /tmp/up']}}";
    publisher.release("shop-2", &till("two", "echo no such table; exit 3", probe), "");
    let cause = "deployment/till in default: container till has exited with code 3 | till two logs in with [removed] | no such table";
    publisher.until(OF_YORK, &["york Installing shop-1@", cause]);
    publisher.until(
        OF_YORK,
        &[
            "york Failed shop-2@",
            "(rejected) Healthy",
            "was last healthy with shop-1@",
            cause,
            "is halted",
        ],
    );
    publisher.knows_no_password();
    site.ok(&["annotate", "app", "shop", "skep.io/share=state", "--overwrite"]);
    publisher.until(
        &format!("{OPEN} skep status"),
        &["its release has failed: deployment/till"],
    );

    let flaky = "while ! test -e /data/crash; do sleep 1; done; rm /data/crash; echo out of paper; exit 4";
    publisher.release("shop-3", &till("three", flaky, ""), "");
    publisher.awaits("is healthy on all 1 sites");
    for said in ["has crashed since", "has crashed 2 times"] {
        publisher.until(
            "skep fleet status --channel shop -o json",
            &[r#""health": "Healthy""#],
        );
        site.ok(&["exec", "deployment/till", "--", "sh", "-c", ">/data/crash"]);
        publisher.until(OF_YORK, &[said]);
    }
    publisher.until(
        OF_YORK,
        &["york Failed shop-3@", "code 4", "| out of paper", "is halted"],
    );
}

#[test]
fn a_corrected_release_does_not_wait_for_the_timeout_of_a_broken_one() {
    let publisher = Publisher::open(&Loopback);
    let site = york(&publisher, "--interval 2s --timeout 1h");
    let probe = "readinessProbe: {periodSeconds: 1, exec: {command: [sh, -c, 'test -e /tmp/up']}}";
    publisher.release("shop-2", &till("two", "exit 3", probe), "");
    publisher.until(OF_YORK, &["york Installing shop-1@", "has exited with code 3"]);
    publisher
        .workstation
        .prints("skep fleet withdraw shop", &["is being installed at york"]);
    publisher.release("shop-3", &till("three", "exec /start", ""), "");
    publisher.until(OF_YORK, &["york Healthy shop-3@"]);
    assert_has(&site.ok(&["logs", "deployment/till"]), &["till three"]);
}

#[test]
fn requests_run_once_and_only_those_that_the_site_accepts() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = york(&publisher, "--interval 2s --accept logs,restart,support-bundle");
    let ask = "skep fleet ask shop --site york";
    office.refuses(&format!("{ask} backup"), "it does not accept this request");
    office.ok(&format!(
        "{ask} logs default/till; {ask} support-bundle; {ask} restart default/absent"
    ));
    office.ok("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out other.key");
    office.refuses(
        &format!("{ask} restart default/till --key other.key"),
        "it trusts another key",
    );
    // Whoever controls the channel can skip that check.
    office.ok(
        "flock shop sh -ec 'cp -r shop other; jq \"del(.report.details.keys)\" shop/sites/york.json >other/sites/york.json; \
         skep fleet ask other --site york restart default/till --key other.key; mv other/sites/york.json shop/sites'",
    );
    publisher.until(
        OF_YORK,
        &[
            "/logs-",
            "/support-bundle-",
            "Failed: namespace default has no Deployment",
            "Refused: no key that the site trusts",
        ],
    );
    office.prints(
        "cat shop/results/york/logs-*; tar -tf shop/results/york/support-*",
        &["till one logs in with [removed]", "objects/pods.yaml"],
    );
    publisher.knows_no_password();

    office.ok(&format!(
        "{ask} restart default/till; cp shop/sites/york.json asked.json"
    ));
    publisher.until(OF_YORK, &["Done: deployment.apps/till has restarted"]);
    let generation = site.object("deployment/till")["metadata"]["generation"].clone();
    // A channel that has gone back to a backup lists the request again.
    office.ok("jq '.requests[-1].outcome = null' asked.json >again; mv again shop/sites/york.json");
    publisher.until(OF_YORK, &["Done: deployment.apps/till has restarted"]);
    assert_eq!(
        site.object("deployment/till")["metadata"]["generation"],
        generation
    );
    assert_has(
        &site.ok(&["get", "events"]),
        &[
            "RequestDone",
            "has asked through the channel for restart default/till",
        ],
    );
}

#[test]
fn an_account_shares_no_more_than_it_may_read() {
    let publisher = Publisher::open(&Loopback);
    let site = ControlPlane::on_loopback(1);
    publisher.at(&site, &format!("skep create namespace bank; skep create configmap vault-plans -n bank; skep create deployment {PASSWORD} --image absent -n bank"));
    publisher.release("shop-1", &map("a", "1"), "");
    publisher.subscribe(
        &site,
        "york",
        &format!(
            "--channel {} --interval 1s --share logs --accept logs,support-bundle",
            publisher.url
        ),
    );
    let listed = publisher.until(
        &format!("{OPEN} sh -c 'skep get configmaps -A; skep status'"),
        &["default a", "shares only that namespace"],
    );
    assert!(!listed.contains("vault-plans"), "{listed}");
    publisher
        .workstation
        .ok("skep fleet ask shop --all logs bank; skep fleet ask shop --all support-bundle");
    publisher.until(OF_YORK, &["forbidden", "a bundle cannot be masked"]);
    publisher.knows_no_password();
    publisher.bundle("shop-2", &map("a", "2"), "");
    publisher.workstation.prints(
        "skep fleet publish shop shop-2.bundle --dry-run",
        &["0 fit", "york: has an incomplete copy"],
    );
}

#[test]
fn a_site_that_cannot_take_a_release_or_falls_silent_is_a_finding_of_the_office() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    publisher.release("shop-1", &map("a", "1"), "");
    let mut watcher = ControlPlane::new();
    watcher.add_server(
        &Loopback,
        &["--dashboard-channel", &office.path("shop").display().to_string()],
    );
    let mut site = ControlPlane::on_loopback(1);
    publisher.subscribe(
        &site,
        "york",
        &format!("--channel {} --interval 1s", publisher.url),
    );
    publisher.awaits("is healthy on all 1 sites");
    let verdict = format!("SKEP_CONFIG={} skep status", watcher.config().display());

    office.ok("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out new.key; openssl pkey -in new.key -pubout -out new.pub");
    publisher.bundle("shop-2", &map("a", "2"), "--key new.key");
    office.ok("skep fleet publish shop shop-2.bundle --key new.pub --min-healthy 0s");
    publisher.until(
        &verdict,
        &[
            "RolloutHalted channel/shop",
            "site york of shop: the bundle was signed with another key",
            "SiteFailing site/shop/york",
        ],
    );

    office.refuses(
        "skep fleet ask shop --all trust bundle.pub",
        "which none of these keys has signed",
    );
    office.ok("skep fleet ask shop --all trust bundle.pub new.pub");
    publisher.until(OF_YORK, &["york Healthy shop-2@", "is halted"]);
    office.ok("skep fleet resume shop; skep fleet ask shop --all trust new.pub --key new.key");
    publisher.until(OF_YORK, &["Done: trusted keys: 1", "york Healthy shop-2@"]);

    office.ok("skep fleet site shop york --overdue 2s");
    site.servers[0].kill();
    publisher.until(&verdict, &["SiteOverdue site/shop/york"]);
    publisher.until(
        "! skep fleet status --channel shop && echo fails",
        &["york Overdue", "fails"],
    );
    office.ok("mv shop moved");
    publisher.until(&verdict, &["ChannelUnreadable channel/shop"]);
}

#[test]
fn a_held_site_passes_the_required_release_and_gets_none_that_was_withdrawn() {
    let publisher = Publisher::open(&Loopback);
    let office = &publisher.workstation;
    let site = ControlPlane::on_loopback(1);
    publisher.release("shop-1", &map("a", "1"), "");
    publisher.subscribe(
        &site,
        "york",
        &format!("--channel {} --interval 1s", publisher.url),
    );
    publisher.awaits("is healthy on all 1 sites");
    office.prints("skep fleet site shop york --hold", &["york is held"]);
    for (number, flags) in [(2, ""), (3, "--required"), (4, ""), (5, ""), (6, "")] {
        publisher.release(&format!("shop-{number}"), &map("a", &number.to_string()), flags);
    }
    office.refuses("skep fleet site shop york --pin shop-2", "no longer has shop-2@");
    office.prints(
        "skep fleet withdraw shop; skep fleet status --channel shop",
        &["shop-6@", "is withdrawn", "york Held shop-1@"],
    );
    office.prints(
        "skep fleet site shop york --follow; skep fleet resume shop",
        &["goes on"],
    );
    publisher.until(OF_YORK, &["york Healthy shop-5@"]);
    let history = publisher.at(&site, "skep app history shop | grep -o 'shop-[0-9]' | xargs");
    assert_eq!(history, "shop-1 shop-3 shop-5");
}
