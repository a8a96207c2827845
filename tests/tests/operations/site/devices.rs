//! The tests' device plug-in beside a kubelet and with faults, and pods that follow their hardware.

use std::{fs, time::Instant};

use skep_tests::{Site, assert_contains, kubernetes::in_repository};

use super::{founded, join};

/// Sends a notice to the machine's network namespace, as udev does once it has handled a device.
const UEVENT: &str = r#"/usr/bin/python3 -Sc 'import socket; socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, 15).sendto(b"DEVNAME=scale", (0, 2))'"#;

/// A device file in a directory that each machine has for itself, and a stack that names it in both ways.
const SCALE: &str = "skep apply -f - <<END
{apiVersion: skep.io/v1, kind: HostDevice, metadata: {name: scale}, spec: {path: /dev/shm/scale*, namespaces: [plant], gracePeriodSeconds: 0}}
END
cat >compose.yaml <<END
x-common: &common {image: '$IMAGE', command: [sleep, 1d], restart: always, stop_grace_period: 0s}
services:
  named: {<<: *common, user: '1000', devices: ['device.skep.io/scale:/dev/scale']}
  plain: {<<: *common, devices: ['/dev/shm/scale0:/dev/scale']}
END
skep stack deploy -c compose.yaml plant";

fn with_plugin_files() -> Site {
    let site = founded();
    for name in ["lib.sh", "plugin.py", "story"] {
        fs::copy(in_repository("tests/devices").join(name), site.shared(name)).expect("a copy");
    }
    fs::copy(
        in_repository("target/clients/bin/kubectl"),
        site.shared("kubectl"),
    )
    .expect("a copy");
    site
}

/// Runs commands with the functions of `lib.sh`.
fn sh(site: &Site, commands: &str) -> String {
    site.ok(
        1,
        &format!("export STORE=/mnt PATH=/mnt:$PATH; . /mnt/lib.sh\n{commands}"),
    )
}

fn await_event(site: &Site, text: &str) {
    site.until(1, &format!("skep events -A | grep '{text}'"));
}

#[test]
fn a_plugin_gets_the_calls_of_a_kubelet() {
    let site = with_plugin_files();
    assert_eq!(
        sh(&site, "[ ! -e /var/lib/kubelet ]; story"),
        include_str!("../../../devices/kubelet.txt")
    );
}

#[test]
fn no_device_is_given_twice_or_left_out_when_a_plugin_lies_or_anything_restarts() {
    let mut site = with_plugin_files();
    sh(
        &site,
        "echo {c,d,d}=Healthy >/mnt/devices; plugin socket; eventually cards 2/2; user first 1; ready first",
    );
    site.stop(1);
    assert!(site.up(1, "skep up"));
    sh(
        &site,
        "echo lie | tee /mnt/{GetPreferredAllocation,Allocate}; user second 1",
    );
    await_event(&site, "Allocate: the response has no container");
    sh(&site, "echo fail >/mnt/PreStartContainer; rm /mnt/Allocate");
    await_event(&site, "PreStartContainer: Internal: as ordered");
    let both = "for pod in first second; do eventually inside $pod 'echo $CARDS /dev/card-?'; done";
    assert_eq!(
        sh(&site, &format!("rm /mnt/PreStartContainer; {both}")),
        "d /dev/card-d\nc /dev/card-c\n"
    );
    assert_eq!(
        sh(&site, r#"grep -c "^PreStart.*'d'" /mnt/calls"#),
        "1\n",
        "the first pod has restarted"
    );
    sh(&site, "user third 1 'nodeName: m1'");
    await_event(&site, "Requested: 1, Available: 0");

    sh(
        &site,
        "skep delete pod third; echo hang >/mnt/Allocate; : >/mnt/calls",
    );
    site.cut_power(1);
    site.boot(1);
    // The machines share a kernel, and so its boot id.
    site.ok(
        1,
        "cd /proc/sys/kernel/random; cat uuid >/run/boot_id; mount --bind /run/boot_id boot_id",
    );
    assert!(site.up(1, "skep up"));
    sh(
        &site,
        "eventually grep ^Allocate /mnt/calls; user bystander 0; ready bystander",
    );
    assert_eq!(
        sh(&site, "docker ps --format '{{.Names}}' | grep -c first || true"),
        "0\n"
    );
    assert_eq!(
        sh(&site, &format!("rm /mnt/Allocate; {both}")),
        "d /dev/card-d\nc /dev/card-c\n"
    );
    sh(&site, "echo =Healthy >/mnt/devices; eventually cards 2/0");
    await_event(&site, "the id of a device must have");
}

/// The minor number tells one plugging from another.
fn plug(site: &Site, machine: u8, name: &str, minor: u8) {
    site.ok(
        machine,
        &format!("mknod -m 600 /dev/shm/{name} c 1 {minor}; {UEVENT}"),
    );
}

fn unplug(site: &Site) {
    site.ok(1, &format!("rm /dev/shm/scale*; {UEVENT}"));
    site.until(
        1,
        "skep get pods -n plant | grep named.*FailedAllocateDevices; skep status | grep 'scale is unplugged'",
    );
}

/// Waits until the service reads the device with this minor number, and returns the start time of its container.
fn reads(site: &Site, service: &str, minor: u8) -> String {
    let began = Instant::now();
    let script = format!(
        r#"[ $(busybox stat -c %T /dev/scale) = {minor} ]; : <>/dev/scale; busybox cut -d " " -f 22 /proc/1/stat"#
    );
    let start = site.until(
        1,
        &format!("skep exec -n plant deployment/{service} -- sh -ec '{script}'"),
    );
    site.note(&format!("{service} has the device after {:.1?}", began.elapsed()));
    start
}

#[test]
fn a_service_follows_its_device_to_another_port_and_another_node() {
    let mut site = founded();
    assert!(join(&mut site, 1, 2, "node"));
    for machine in [1, 2] {
        site.ok(machine, "mount -t tmpfs none /dev/shm");
    }
    plug(&site, 1, "scale0", 3);
    site.ok(1, SCALE);
    let plain = reads(&site, "plain", 3);
    reads(&site, "named", 3);
    let twin = "ls /var/lib/skep/agent/pods/*/devices/c*";
    assert_contains(
        &site.run(1, &format!("setpriv --reuid 1000 cat $({twin})")).stderr,
        "Permission denied",
    );
    let stranger = site.run(1, "skep apply -f - <<END
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a, resources: {limits: {device.skep.io/scale: 1}}}]}}
END");
    assert_contains(&stranger.stderr, "is not for the namespace default");

    unplug(&site);
    plug(&site, 1, "scale1", 5);
    let named = reads(&site, "named", 5);
    site.stop(1);
    assert!(site.up(1, "skep up"));
    site.ok(1, "skep apply -f - <<<'{apiVersion: skep.io/v1, kind: HostDevice, metadata: {name: again}, spec: {path: /dev/shm/*, namespaces: [a]}}'");
    await_event(&site, "which the HostDevice scale offers already");
    assert_eq!(
        [reads(&site, "named", 5), reads(&site, "plain", 3)],
        [named, plain]
    );

    unplug(&site);
    plug(&site, 2, "scale0", 7);
    reads(&site, "named", 7);
    site.until(1, "skep get hostdevice scale | grep ' m2 '");
    plug(&site, 1, "scale0", 9);
    reads(&site, "plain", 9);

    site.ok(
        1,
        r#"skep patch hostdevice scale --type merge -p '{"spec":{"namespaces":["other"]}}'"#,
    );
    site.until(2, "[ -z \"$(docker ps --quiet --filter name=named)\" ]");
}
