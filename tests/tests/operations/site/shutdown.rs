//! Machines that are shut down through `skep agent shutdown`, and then lose their power.

use skep_tests::Site;

use super::{
    apps::{Flavour, Release},
    founded, join,
};

/// The bare pods `web-m1` and `web-m2` behind a Service. Their hooks leave a file in `/mnt`.
const WEB: &str = r#"for node in m1 m2; do skep apply -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: web-$node, labels: {app: web}}
spec:
  nodeName: $node
  containers:
  - name: web
    image: $IMAGE
    command: [sh, -c, 'trap exit TERM; echo $node >/index.html; httpd -f -p 80 -h / & wait']
    readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}
    lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 1; touch /shared/stopped-$node']}}}
    volumeMounts: [{name: shared, mountPath: /shared}]
  volumes: [{name: shared, hostPath: {path: /mnt}}]
END
done
skep apply -f - <<END
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
END
skep get service web -o 'jsonpath={.spec.clusterIP}' >/mnt/address"#;

const REQUEST: &str = "timeout 5 busybox wget -qO- http://$(cat /mnt/address)/";

fn with_web(servers: u8) -> Site {
    let mut site = founded();
    for machine in 2..=servers {
        assert!(join(&mut site, 1, machine, "server"));
    }
    site.until(
        1,
        &format!("[ $(skep member list | grep -Ec '(leader|voter) +Ready') = {servers} ]"),
    );
    site.ok(1, WEB);
    for node in ["m1", "m2"] {
        site.until(servers, &format!("{REQUEST} | grep {node}"));
    }
    site
}

fn shut_down(site: &Site, machine: u8) {
    site.ok(
        machine,
        &format!("skep agent shutdown; rm /mnt/stopped-m{machine}; [ -z \"$(docker ps -q)\" ]"),
    );
}

#[test]
fn no_request_is_lost_while_the_leader_reboots() {
    let mut site = with_web(3);
    site.ok(
        3,
        &format!("setsid sh -c 'while :; do {REQUEST} || echo lost; done' >answers 2>&1 &"),
    );
    site.until(3, "grep m1 answers");
    shut_down(&site, 1);
    site.until(3, "skep status | grep 'node m1 is shut down'");
    site.ok(1, "skep member list | grep -w m1 | grep -w voter");
    site.cut_power(1);
    site.until(3, "skep status | grep '1 running, 1 stopped by a shutdown'");
    site.boot(1);
    assert!(site.up(1, "skep up"));
    site.until(3, "tail -n 5 answers | grep m1");
    assert_eq!(site.ok(3, "sort -u answers"), "m1\nm2\n");
}

#[test]
fn a_site_goes_down_without_a_quorum_and_one_machine_serves_again_alone() {
    let mut site = with_web(2);
    site.until(1, &format!("{REQUEST} | grep m1"));
    for machine in [2, 1] {
        shut_down(&site, machine);
        site.cut_power(machine);
    }
    site.boot(2);
    site.ok(2, "setsid skep up >skep.log 2>&1 &");
    site.until(2, &format!("{REQUEST} | grep m2"));
    site.boot(1);
    assert!(site.up(1, "skep up"));
    site.until(2, &format!("{REQUEST} | grep m1"));
}

#[test]
fn the_removal_of_a_stack_names_the_machine_that_is_off_and_ends_after_its_boot() {
    let mut site = founded();
    assert!(join(&mut site, 1, 2, "node"));
    site.ok(1, "skep cordon m1");
    site.ok(1, &Flavour::StackJob.install("shop", Release::default()));
    site.ok(2, "skep agent shutdown");
    site.cut_power(2);
    site.ok(
        1,
        "setsid sh -c 'skep stack rm --volumes shop && touch removed' >removal 2>&1 &",
    );
    site.until(1, "grep 'node m2 does not answer' removal");
    site.boot(2);
    assert!(site.up(2, "skep up"));
    site.until(1, "[ -e removed ]");
    assert_eq!(site.ok(1, "skep get pods,pv -A -o name"), "");
}
