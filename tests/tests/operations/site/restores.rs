//! Backups and restores of claims, paths, Docker volumes, images and objects.

use skep_tests::{Site, assert_contains, assert_fails, released};

use super::{
    apps::{Flavour, Release, exec},
    founded, schedule,
};

const FROM_DISK: &str = "skep backup restore --repository /mnt/backup";

/// Its service counts in five places, one after the other: a directory, a single file, a volume that Compose has left, an external
/// one, and that of its image, which only the cluster has.
const STACK: &str = r#"
docker export $(docker create $IMAGE) | docker import -c 'VOLUME /anonymous' - shop/db:1; skep image push shop/db:1
docker volume create shop_adopted; docker volume create outside
mkdir -p shop media; cd shop; echo 0 >file; cat >compose.yaml <<'END'
services:
  db:
    image: shop/db:1
    command: [sh, -c, 'while [ -e /media/count ]; do for f in /data/n /file /adopted/n /outside/n /anonymous/n; do echo >>$$f; done; busybox usleep 2000; done; sleep 1d']
    restart: always
    stop_grace_period: 1s
    volumes: [./data:/data, ./file:/file, adopted:/adopted, outside:/outside, /srv/media:/media:ro]
volumes: {adopted: {}, outside: {external: true}}
END
cp compose.yaml /mnt; touch ../media/count; skep stack deploy --detach=false"#;

#[test]
fn a_stack_comes_back_on_another_machine_with_all_its_data_of_one_moment() {
    let mut site = founded();
    site.ok(1, STACK);
    site.until(1, "skep get pvc -n shop | grep 'anonymous.*Bound'");
    let made = site.run(1, &(schedule("images: true") + "skep backup now nightly"));
    assert_contains(&made.stdout, "3 claims, 2 paths, 1 images");
    assert_contains(&made.stderr, "not saved: path /srv/media");
    assert_contains(
        &site.run(1, "skep drain m1 --dry-run").stderr,
        "path /srv/shop/data of shop",
    );

    site.destroy(1);
    site.found(2);
    site.ok(
        2,
        "mkdir -p shop/data media; echo stranger >shop/data/other; cp /mnt/compose.yaml shop",
    );
    let refused = site.run(2, &format!("{FROM_DISK} -A"));
    assert_fails(&refused, "/srv/shop/data has other files than the backup");
    assert_fails(
        &refused,
        "path /srv/media of shop on node m2: the backup lacks its data",
    );
    assert_eq!(site.run(2, "skep status --check").code, 2);
    assert_eq!(site.ok(2, "docker ps -q"), "", "the service waits");

    site.ok(2, &format!("touch media/film; {FROM_DISK} -A --replace"));
    let counts = site.until(
        2,
        &exec(
            "shop",
            "for f in /data/n /file /adopted/n /outside/n /anonymous/n; do grep -cx \"\" $f; done",
        ),
    );
    let counts: Vec<u32> = counts.lines().map(|count| count.parse().unwrap()).collect();
    assert!(
        counts[4] > 0 && counts.iter().all(|count| count.abs_diff(counts[4]) <= 1),
        "{counts:?}"
    );
    assert_eq!(site.ok(2, "cat shop/data.before-restore-1/other"), "stranger\n");
    site.ok(
        2,
        "cd shop; sed -i s/1d/2d/ compose.yaml; skep stack deploy --detach=false",
    );
    site.until(2, &exec("shop", "ls /adopted/n /anonymous/n"));
}

#[test]
fn data_is_replaced_only_on_request_and_one_claim_can_have_another_name() {
    let site = founded();
    let apps = [
        ("claim", Flavour::Manifest),
        ("path", Flavour::StackPath),
        ("docker", Flavour::StackDocker),
    ];
    let rows = |name: &str| site.until(1, &exec(name, "cat /data/rows"));
    for (name, flavour) in apps {
        site.ok(1, &flavour.install(name, Release::default()));
        site.until(1, &exec(name, "echo saved >/data/rows"));
    }
    site.ok(1, &(schedule("keep: {last: 1}") + "skep backup now nightly"));
    for (name, _) in apps {
        site.ok(1, &exec(name, "echo newer >/data/rows"));
    }
    assert_contains(
        &site.ok(1, "skep backup restore nightly -A --replace --dry-run"),
        "replace  claim claim/data on node m1",
    );
    let kept = site.ok(1, "skep backup restore nightly -A 2>&1");
    assert_contains(&kept, "claim claim/data is not filled");
    assert_contains(&kept, "`-n path --path /srv/path/data --replace`");
    site.ok(
        1,
        "skep backup restore nightly -n docker --claim docker-rows --to default/copy",
    );
    assert_eq!(
        site.ok(1, "skep volume backup copy - | tar -xzO ./rows"),
        "saved\n"
    );
    site.ok(
        1,
        "skep backup restore nightly -n path --path path/data --to copy; grep saved copy/rows",
    );
    assert_fails(
        &site.run(1, "skep backup restore nightly -n claim --claim data"),
        "pass --replace",
    );
    assert_eq!(apps.map(|(name, _)| rows(name)), ["newer\n"; 3]);

    site.ok(1, "skep create clusterrolebinding dev --clusterrole admin --user dev; skep create clusterrole read --verb get,list --resource nodes,pv,storageclasses
        skep create clusterrolebinding read --clusterrole read --user dev");
    assert_fails(
        &site.run(
            1,
            &format!("{FROM_DISK} --as dev -n path --path path/data --to forbidden"),
        ),
        "Forbidden",
    );
    site.ok(1, "[ ! -e forbidden ]; skep backup restore nightly -A --replace");
    assert_eq!(apps.map(|(name, _)| rows(name)), ["saved\n"; 3]);
    assert_eq!(
        site.ok(
            1,
            "grep -rlx --include rows newer /srv /var/lib/skep/agent/volumes /var/lib/docker/volumes | wc -l"
        ),
        "3\n"
    );

    let less = site.run(
        1,
        "rm path/data/rows; skep delete namespace claim; skep backup now nightly; skep backup now nightly",
    );
    assert_contains(&less.stderr, "it covers less than the good backup before it");
    assert_contains(
        &less.stderr,
        "/srv/path/data of path on node m1, which is empty now",
    );
    site.ok(1, &Flavour::Manifest.install("claim", Release::default()));
    site.ok(1, "skep backup restore nightly -n claim --claim data");
    assert_eq!(rows("claim"), "saved\n");
    site.ok(1, "skep stack rm --volumes docker");
    site.until(1, "[ -z \"$(docker volume ls -q)\" ]");
}

#[test]
fn objects_come_back_as_their_users_and_programs_knew_them() {
    const SETTINGS: &str = "skep get service -n paused -o 'jsonpath={.items[*].spec.clusterIP} {..ingress[0].ip}'; skep ca services
        skep get sa default -n paused -o 'jsonpath={.imagePullSecrets}'; skep get namespace default -o 'jsonpath={.metadata.labels}'; skep get node -l disk=ssd -o name | wc -l";
    let mut site = founded();
    for (name, flavour) in [
        ("chart", Flavour::Chart),
        ("paused", Flavour::Manifest),
        ("job", Flavour::StackJob),
    ] {
        site.ok(1, &flavour.install(name, Release::default()));
    }
    site.ok(1, r#"skep rollout pause deployment/db0 -n paused; skep label namespace default team=a; skep label node m1 disk=ssd
        skep patch sa default -n paused -p '{"imagePullSecrets": [{"name": "login"}]}'; skep seal key --from-literal word=sesame >/mnt/sealed.yaml
        skep apply -f - <<<'{apiVersion: skep.io/v1, kind: AddressPool, metadata: {name: lan}, spec: {addresses: [192.168.99.200-192.168.99.210]}}'
        for name in till admin; do
          skep expose deployment db0 -n paused --name $name --type LoadBalancer --port 8080
          skep wait service/$name -n paused --for 'jsonpath={.status.loadBalancer.ingress[0].ip}'
        done
        skep apply -f - <<<'{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: absent}, webhooks: [{
          name: absent.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: paused, name: absent}},
          rules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [services]}]}]}'"#);
    let before = site.until(1, SETTINGS);
    site.ok(1, &(schedule("") + "skep backup now nightly"));
    site.destroy(1);
    site.found(2);
    site.until(2, "skep ca services");
    site.ok(2, &format!("{FROM_DISK} -A --node m1=m2"));
    assert_eq!(site.ok(2, SETTINGS), before);
    site.until(2, "skep apply -f /mnt/sealed.yaml; skep get secret key");
    site.until(2, &exec("paused", "true"));
    assert_eq!(site.until(2, &exec("job", "cat /data/migrated")), "once\n");
    site.ok(
        2,
        &Flavour::Chart.install(
            "chart",
            Release {
                version: 2,
                ..Release::default()
            },
        ),
    );
    site.until(2, &exec("chart", "[ $VERSION = 2 ]"));
}

/// Neither would fit into a new file system of its size: one has too many bytes, and one too many files.
#[test]
fn grown_loop_volumes_fit_again_and_a_copy_leaves_the_node_free_space() {
    let mut site = Site::new();
    site.boot(1);
    site.ok(
        1,
        "truncate -s 1200M disk; mkfs.ext4 -qm0 disk; mkdir /var/lib/skep; mount -o loop disk /var/lib/skep",
    );
    assert!(site.up(
        1,
        "skep up --advertise 192.168.99.1 --eviction-hard \"nodefs.available<35%\""
    ));
    site.ok(1, "skep apply -f - <<<'{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: loop}, provisioner: skep.io/local, parameters: {limit: loop}, allowVolumeExpansion: true}'");
    let apps = [
        ("bytes", "128Mi", "dd if=/dev/zero of=box bs=1M count=106"),
        ("files", "512Mi", "busybox seq 34000 | busybox xargs touch"),
    ];
    for (name, size, fill) in apps {
        site.ok(1, &format!("skep create namespace {name}; for size in 64Mi {size}; do
            skep apply -n {name} -f - <<<\"{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, annotations: {{volume.kubernetes.io/selected-node: m1}}}},
              spec: {{storageClassName: loop, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: $size}}}}}}}}\"
            skep wait pvc/data -n {name} --for \"jsonpath={{.status.capacity.storage}}=$size\" --timeout 90s
            done"));
        site.ok(
            1,
            &Flavour::Manifest
                .install(name, Release::default())
                .replace("1Gi", size),
        );
        site.ok(1, &exec(name, &format!("cd /data; {fill}")));
    }
    site.ok(
        1,
        &(schedule("")
            + "skep backup now nightly; restic -r /mnt/backup snapshots | grep bytes.data.changes"),
    );
    site.ok(1, "skep delete namespace bytes files; skep wait --for delete pv --all || true; skep backup restore nightly -A");
    assert_eq!(
        site.until(1, &exec("bytes", "stat -c %s /data/box")),
        format!("{}\n", 106 << 20)
    );
    assert_eq!(site.until(1, &exec("files", "ls /data | grep -c .")), "34000\n");
}

#[test]
fn a_path_that_is_empty_on_a_new_machine_displaces_no_backup() {
    let site = founded();
    site.ok(1, &Flavour::StackPath.install("path", Release::default()));
    site.until(1, &exec("path", "echo saved >/data/rows"));
    site.ok(1, &(schedule("keep: {last: 1}") + "skep backup now nightly"));
    // The agent registers a new Node, as after a reinstallation.
    site.ok(1, "rm path/data/rows; skep delete node m1");
    site.until(
        1,
        &format!("skep get node m1 | grep -w Ready; {}", exec("path", "true")),
    );
    assert_fails(
        &site.run(1, "skep backup now nightly"),
        "it is empty on a new machine",
    );
    site.ok(1, "skep backup restore nightly -n path --replace");
    assert_eq!(site.until(1, &exec("path", "cat /data/rows")), "saved\n");
}

#[test]
fn a_backup_of_format_16_is_restored() {
    restore_recorded("16");
}

#[test]
fn a_backup_of_1_0_0_is_restored() {
    let site = restore_recorded("1.0.0");
    let password = site.ok(
        1,
        "skep get secret keys -n plant -o 'jsonpath={.data.password}' | base64 -d",
    );
    assert_eq!(password, "only-for-tests");
    site.ok(1, "skep get -n plant pump/first httproute/web statefulset/db; skep get -n shop application/shop deployment/till");
}

/// Restores the last backup in a release's repository on a new machine, and checks the files of its claim.
fn restore_recorded(release: &str) -> Site {
    let site = founded();
    std::fs::copy(
        released::file(release, "backups.tar.gz"),
        site.shared("old.tar.gz"),
    )
    .expect("the release's backups are recorded");
    site.ok(1, "tar -xf /mnt/old.tar.gz; RESTIC_PASSWORD=only-for-tests skep backup restore --repository /srv/backups -A");
    assert_contains(
        &site.ok(
            1,
            "skep volume backup data-db-0 - -n plant | tar -xzO ./rows ./second",
        ),
        "kept",
    );
    site
}

#[test]
fn the_data_of_a_namespace_that_was_being_deleted_comes_back_on_request() {
    // Marks the namespace as deleted among the saved objects, which gives a backup as an earlier version would have made it.
    const AS_DELETED: &str = r#"export RESTIC_REPOSITORY=/mnt/backup
        latest='latest --path /objects.jsonl'
        field() { restic snapshots --json $latest | grep -oP "$1\K[^\"]*"; }
        uid=$(skep get namespace shop -o 'jsonpath={.metadata.uid}')
        restic dump $latest /objects.jsonl | sed "s/\"$uid\"/&,\"deletionTimestamp\":\"2026-01-01T00:00:00Z\"/" >objects
        old=$(field '"id":"')
        restic backup --stdin --stdin-filename /objects.jsonl --host $(field 'hostname":"') --tag skep,schedule=nightly,backup=$(field backup=) <objects
        restic forget $old"#;
    let site = founded();
    site.ok(1, &Flavour::Manifest.install("shop", Release::default()));
    site.until(1, &exec("shop", "echo saved >/data/rows"));
    site.ok(1, "skep create namespace stuck
        skep apply -n stuck -f - <<<'{apiVersion: v1, kind: ConfigMap, metadata: {name: held, finalizers: [example.com/held]}}'
        skep delete namespace stuck --wait=false");
    site.ok(1, &(schedule("") + "skep backup now nightly"));
    assert_fails(
        &site.run(1, "skep backup restore nightly -n stuck"),
        "pass --backup with an older one",
    );

    site.ok(1, AS_DELETED);
    let skipped = site.ok(
        1,
        "skep delete namespace shop; skep backup restore nightly -A 2>&1",
    );
    assert_contains(
        &skipped,
        "claim shop/data is not filled, as its namespace was being deleted",
    );
    assert_fails(&site.run(1, "skep get namespace shop"), "not found");
    site.ok(1, "skep backup restore nightly -n shop");
    assert_eq!(site.until(1, &exec("shop", "cat /data/rows")), "saved\n");
}
