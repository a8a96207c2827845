//! Restores that find the old names, and other content.

use skep_tests::{assert_contains, assert_fails};

use super::{
    super::{founded, schedule},
    CLAIM, await_row, install, write,
};

const PASSWORD: &str = "skep apply -n shop -f - <<END
{apiVersion: generators.external-secrets.io/v1alpha1, kind: Password, metadata: {name: db}, spec: {length: 20}}
---
{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: db},
  spec: {refreshPolicy: CreatedOnce, dataFrom: [{sourceRef: {generatorRef: {kind: Password, name: db}}}]}}
END";

fn stateful_set(version: u32) -> String {
    format!(
        "skep apply -n shop -f - <<END
{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: set}}, spec: {{replicas: 2, updateStrategy: {{rollingUpdate: {{partition: 1}}}},
  selector: {{matchLabels: {{app: set}}}}, template: {{metadata: {{labels: {{app: set}}}},
    spec: {{terminationGracePeriodSeconds: 1, containers: [{{name: set, image: '$IMAGE', env: [{{name: VERSION, value: '{version}'}}]}}]}}}}}}}}
END"
    )
}

#[test]
fn a_database_gets_its_password_and_a_partition_its_version() {
    let site = founded();
    let password = |name: &str| {
        site.until(
            1,
            &format!("skep get {name} -n shop -o 'jsonpath={{.data.password}}' | grep ."),
        )
    };
    let version = |pod: &str| site.until(1, &format!("skep exec -n shop {pod} -- sh -c 'echo $VERSION'"));
    site.ok(
        1,
        &format!("{}{PASSWORD}\n{}", install("shop", CLAIM), stateful_set(1)),
    );
    version("set-1");
    site.ok(1, &stateful_set(2));
    site.until(1, "skep exec -n shop set-1 -- sh -c '[ $VERSION = 2 ]'");
    write(&site, "shop", "orders");
    let first = password("secret/db");
    site.ok(
        1,
        &format!(
            "{}skep backup now nightly; skep delete namespace shop",
            schedule("")
        ),
    );

    site.ok(1, &format!("{}{PASSWORD}", install("shop", CLAIM)));
    let second = password("secret/db");
    assert_ne!(first, second);
    let kept = site.run(1, "skep backup restore nightly -n shop --keep-existing");
    assert_contains(
        &kept.stderr,
        "Secret shop/db has other generated values than the backup",
    );
    assert_eq!([version("set-0"), version("set-1")], ["1\n", "2\n"]);

    site.ok(1, "skep backup restore nightly -n shop --replace");
    await_row(&site, "shop", "orders");
    assert_eq!(password("secret/db"), first);
    assert_eq!(
        password("$(skep get secrets -n shop -o name | grep before-restore)"),
        second
    );
}

#[test]
fn a_path_without_room_stays_in_service_and_its_home_is_not_moved() {
    let site = founded();
    site.ok(
        1,
        "mkdir ssd shop; mount -t tmpfs -o size=50m none ssd; cd shop
echo \"services: {db: {image: '$IMAGE', restart: always, volumes: ['/srv/ssd/db:/data']}}\" >compose.yaml
skep stack up --wait; head -c 30M /dev/urandom >../ssd/db/big",
    );
    site.ok(1, &format!("{}skep backup now nightly", schedule("")));
    let pods = || site.ok(1, "skep get pods -n shop -o name");
    let before = pods();
    assert_fails(
        &site.run(1, "skep backup restore nightly -n shop --replace"),
        "needs 30.0 MiB beside the present data",
    );
    assert_fails(
        &site.run(1, "skep volume move db-home -n shop --class other"),
        "on the node with /srv/ssd/db",
    );
    assert_eq!(pods(), before);
}

#[test]
fn a_new_machine_of_the_same_name_makes_no_backup_before_all_schedules_data_is_back() {
    let mut site = founded();
    site.ok(
        1,
        &(install("plant", "hostPath: {path: /srv/plant}") + &install("shop", CLAIM)),
    );
    write(&site, "plant", "readings");
    write(&site, "shop", "orders");
    let hourly = schedule("namespaces: [shop]").replace("nightly", "hourly");
    site.ok(
        1,
        &format!(
            "{}{hourly}skep backup now nightly; skep backup now hourly",
            schedule("hostPaths: [/srv/plant]")
        ),
    );
    site.destroy(1);

    site.boot(1);
    let advice = site.ok(
        1,
        "skep snapshot restore --repository /mnt/backup | grep -o 'skep backup restore .*'",
    );
    let [hourly, nightly] = Vec::from_iter(advice.lines())[..] else {
        panic!("{advice}")
    };
    assert_contains(hourly, "restore hourly -A");
    assert!(site.up(1, "skep up"));
    await_row(&site, "plant", "new");
    assert_fails(
        &site.run(1, "skep backup now hourly"),
        "if its data is not back yet",
    );

    site.run(1, hourly);
    await_row(&site, "shop", "orders");
    assert_fails(
        &site.run(1, nightly),
        "/srv/plant has other files than the backup",
    );
    site.ok(
        1,
        "skep scale -n plant deployment/db --replicas 0; skep wait -n plant --for=delete pod -l app=db",
    );
    site.ok(
        1,
        "skep backup restore nightly -n plant --path /srv/plant --replace; grep readings plant/rows",
    );
}

#[test]
fn a_restored_site_fetches_the_images_of_its_channel_and_takes_the_next_delta() {
    let mut site = founded();
    site.boot(2);
    site.ok(
        2,
        "docker tag $IMAGE till/web:1; skep fleet enroll till north >/mnt/password
        setsid skep fleet serve till --plain-http >serve.log 2>&1 &",
    );
    let publish = |site: &skep_tests::Site, number: u8, flags: &str| {
        let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}},
          template: {metadata: {labels: {app: web}}, spec: {terminationGracePeriodSeconds: 1,
            containers: [{name: web, image: 'till/web:1', command: [sleep, '9999'], env: [{name: RELEASE, value: 'NUMBER'}]}]}}}}";
        site.ok(2, &format!("cat >web.yaml <<END\n{}\nEND
            skep bundle create -f web.yaml --no-programs -o till-{number}.bundle {flags}; skep fleet publish till till-{number}.bundle
            cp $(dirname ${{SKEP_CONFIG:-~/.skep/config}})/bundle.pub /mnt", web.replace("NUMBER", &number.to_string())));
    };
    let await_release = |site: &skep_tests::Site, number: u8| {
        site.until(
            1,
            &format!("skep exec deployment/web -- sh -c '[ $RELEASE = {number} ]'"),
        );
    };
    publish(&site, 1, "");
    site.ok(
        1,
        &format!("skep create secret generic channel --from-file=/mnt/password
        skep app add till --channel http://192.168.99.2:7460/till --site north --secret channel --key /mnt/bundle.pub --cluster-admin --interval 5s --timeout 90s
        {}skep backup now nightly", schedule("")),
    );

    site.destroy(1);
    site.boot(1);
    let advice = site.ok(
        1,
        "docker rmi $IMAGE >/dev/null; skep snapshot restore --repository /mnt/backup",
    );
    assert!(site.up(1, "skep up --advertise 192.168.99.1"));
    site.ok(1, "skep node remove m1 --yes");
    site.until(1, &advice[advice.find("skep backup restore").unwrap()..]);
    await_release(&site, 1);
    publish(&site, 2, "--since till-1.bundle");
    await_release(&site, 2);
}
