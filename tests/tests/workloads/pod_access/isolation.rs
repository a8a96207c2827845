//! A node's settings for sysctls, seccomp, token files and user namespaces.

use skep_tests::{Cluster, Site, assert_contains, eventually, words};

use super::{SOON, apply, shell, status_with, wait_for};

#[test]
fn the_rules_of_a_kubelet_are_flags_that_spare_running_pods() {
    let mut cluster = Cluster::start();
    let setting =
        |name: &str| format!("securityContext: {{fsGroup: 7, sysctls: [{{name: {name}, value: '9000'}}]}}");
    let look =
        "grep Seccomp: /proc/1/status; stat -Lc %a /var/run/secrets/kubernetes.io/serviceaccount/token";
    apply(&cluster, "old", "", &setting("kernel.msgmnb"));
    wait_for(&cluster, "old", "Ready");
    assert_eq!(shell(&cluster, "old", look), "Seccomp:\t2\n644\n");

    cluster.kill();
    cluster.set_args(&words(
        "--allowed-unsafe-sysctls net.core.* --no-seccomp-default --private-tokens",
    ));
    cluster.up_and_wait();
    apply(&cluster, "refused", "", &setting("kernel.msgmnb"));
    apply(&cluster, "new", "", &setting("net.core.somaxconn"));
    status_with(&cluster, "refused", "SysctlForbidden");
    wait_for(&cluster, "new", "Ready");
    assert_eq!(shell(&cluster, "new", look), "Seccomp:\t0\n640\n");
    assert_contains(&shell(&cluster, "old", look), "Seccomp:\t2");
}

#[test]
fn a_label_of_its_namespace_lets_a_pod_run_without_its_user_namespace() {
    let cluster = Cluster::start();
    apply(&cluster, "web", "", "hostUsers: false");
    let remedy = "label namespace default skep.io/user-namespaces=optional";
    status_with(&cluster, "web", remedy);
    cluster.ok(&words(remedy));
    wait_for(&cluster, "web", "Ready");
    eventually("the pod has a warning", SOON, || {
        cluster
            .ok(&words("describe pod web"))
            .contains("NoUserNamespace")
            .then_some(())
    });
}

#[test]
fn pods_own_their_files_on_an_engine_with_userns_remap() {
    let mut site = Site::new();
    site.boot(1);
    site.ok(
        1,
        "kill $(cat /run/docker.pid); while [ -e /run/docker.pid ]; do sleep 0.1; done
        echo daemon:200000:65536 >ids; mount --bind ids /etc/subuid; mount --bind ids /etc/subgid
        setsid dockerd --userns-remap daemon >>dockerd.log 2>&1 &",
    );
    site.until(1, "docker load -qi /mnt/image.tar");
    assert!(site.up(1, "skep up --userns-remap"));
    site.ok(1, r#"skep create secret generic key --from-literal=key=private
        pod() { echo "{apiVersion: v1, kind: Pod, metadata: {name: $1}, spec: {$2}}" | skep apply -f -; }
        main="{name: main, image: '$IMAGE', volumeMounts: [{name: key, mountPath: /key}]}"
        volumes="volumes: [{name: key, secret: {secretName: key, defaultMode: 256}}]"
        pod one "hostUsers: false, $volumes, containers: [$main]"
        pod two "hostUsers: false, $volumes, containers: [$main, {name: side, image: '$IMAGE'}], securityContext: {runAsUser: 5, fsGroup: 7}"
        pod host "hostNetwork: true, $volumes, containers: [$main]""#);
    for pod in ["one", "two"] {
        let look =
            "grep 200000 /proc/1/uid_map && cat /key/key /var/run/secrets/kubernetes.io/serviceaccount/token";
        site.until(1, &format!("skep exec {pod} -c main -- sh -c '{look}'"));
    }
    site.until(1, "skep describe pod host | grep 'run the pod on another node'");
}
