//! The flags that commands share: lists for scripts, dry runs, waiting, and the namespace of a stack.

use serde_json::{Value, json};

use super::{deployment, harness::Cluster};

fn with_shop() -> Cluster {
    let cluster = Cluster::start();
    cluster.write(
        "compose.yaml",
        "services: {web: {image: 'web:1', volumes: ['data:/data']}}\nvolumes: {data: {}}\n",
    );
    cluster.ok("stack deploy -c compose.yaml shop");
    cluster
}

#[track_caller]
fn list(cluster: &Cluster, line: &str) -> Vec<Value> {
    serde_json::from_str(&cluster.ok(&format!("{line} -o json"))).unwrap()
}

fn time(value: &Value) -> jiff::Timestamp {
    value.as_str().unwrap().parse().unwrap()
}

#[test]
fn an_empty_list_is_an_empty_array() {
    let cluster = Cluster::start();
    for line in [
        "app ls",
        "stack list",
        "volume ls",
        "volume usage",
        "image ls",
        "node ls",
        "token ls",
        "top pods",
    ] {
        for format in ["json", "yaml"] {
            assert_eq!(cluster.ok(&format!("{line} -o {format}")).trim(), "[]", "{line}");
        }
    }
}

#[test]
fn the_lists_of_a_stack_have_typed_entries() {
    let cluster = with_shop();
    assert_eq!(
        list(&cluster, "stack ls"),
        [json!({ "name": "shop", "services": 1, "volumes": 1 })]
    );
    assert!(list(&cluster, "stack ls --filter name=other").is_empty());
    assert!(cluster.ok("stack ls --format json").contains(r#""services":"1""#));
    assert_eq!(list(&cluster, "stack services shop")[0]["replicas"], 1);
    assert_eq!(list(&cluster, "volume ls -A")[0]["claim"], "data");
    let apps = list(&cluster, "app ls -A");
    assert_eq!(apps[0]["release"]["number"], 1);
    assert!(time(&apps[0]["createdAt"]) > jiff::Timestamp::UNIX_EPOCH);
}

#[test]
fn users_and_kinds_are_listed_with_typed_values() {
    let cluster = Cluster::start();
    cluster.ok("create clusterrolebinding readers --clusterrole=view --user=ann");
    let ann = json!({ "user": "ann", "role": "view", "namespace": null, "binding": "readers" });
    assert!(list(&cluster, "user ls").contains(&ann));
    let kinds = list(&cluster, "api-resources");
    assert!(
        kinds
            .iter()
            .any(|kind| kind["name"] == "pods" && kind["namespaced"] == true)
    );
}

#[test]
fn contexts_are_listed_without_credentials() {
    let cluster = Cluster::start();
    cluster.write("config", &cluster.config(&cluster.address(), cluster.token()));
    let context =
        json!({ "name": "test", "current": true, "cluster": "test", "user": "test", "namespace": null });
    assert_eq!(list(&cluster, "config get-contexts"), [context]);
}

#[test]
fn the_only_server_is_listed_as_the_leader() {
    let members = list(&Cluster::start(), "member ls");
    assert_eq!(members[0]["role"], "leader");
    assert!(members[0]["id"].is_u64());
}

#[test]
fn dry_runs_of_scale_and_undo_change_nothing() {
    let cluster = Cluster::start();
    cluster.write("web.yaml", &deployment("web", 1));
    cluster.ok("apply -f web.yaml");
    cluster.ok("wait deployment/web --for=jsonpath={.status.replicas}=1");
    cluster.ok("set image deployment/web main=web:2");
    cluster.ok("wait deployment/web --for=jsonpath={.status.replicas}=2");
    assert_eq!(list(&cluster, "rollout history deployment/web")[1]["revision"], 2);
    let spec = || cluster.ok("get deployment/web -o jsonpath={.spec}");
    let before = spec();
    for flag in ["--dry-run", "--dry-run=true", "--dry-run=server"] {
        cluster.ok(&format!("scale deployment/web --replicas=5 {flag}"));
        cluster.fails(&format!("scale deployment/absent --replicas=5 {flag}"));
        assert!(
            cluster
                .ok(&format!("rollout undo deployment/web {flag}"))
                .contains("to revision 1")
        );
        assert_eq!(spec(), before, "{flag}");
    }
    cluster.ok("scale deployment/web --replicas=5 --dry-run=false");
    assert_ne!(spec(), before);
}

#[test]
fn a_dry_run_of_stack_rm_names_the_data_and_deletes_nothing() {
    let cluster = with_shop();
    let objects = || {
        cluster.ok("get deploy,sts,svc,pvc,applications.skep.io -n shop -o custom-columns=UID:.metadata.uid,END:.metadata.deletionTimestamp")
    };
    let before = objects();
    assert!(cluster.ok("stack rm shop --dry-run").contains("volume data kept"));
    let plan = cluster.ok("stack rm shop --delete-claims --dry-run");
    assert!(plan.contains("volume data deleted with its data"), "{plan}");
    cluster.ok("app rm shop -n shop --volumes --dry-run");
    cluster.fails("stack rm absent --dry-run");
    assert_eq!(objects(), before);
    let done = cluster.ok("stack rm shop --delete-claims --timeout 1m");
    let remarks = ["; wrote to volume data", " with its data", " (dry run)"];
    assert_eq!(
        done,
        remarks.iter().fold(plan, |text, remark| text.replace(remark, ""))
    );
    assert!(list(&cluster, "volume ls -A").is_empty());
}

#[test]
fn wait_overrides_detach() {
    let cluster = with_shop();
    cluster.ok("stack deploy -c compose.yaml shop --detach=false --wait=false --timeout 1s");
    let error = cluster.fails("stack deploy -c compose.yaml shop -d --wait --timeout 1s");
    assert!(!error.contains("Usage:"), "{error}");
    cluster.ok("stack scale shop web=1 --wait=false --timeout 1s");
}

#[test]
fn a_stack_and_its_application_are_read_with_or_without_their_namespace() {
    let cluster = with_shop();
    for line in ["stack services shop", "app history shop"] {
        assert_eq!(list(&cluster, line).len(), 1);
        assert_eq!(list(&cluster, &format!("{line} -n shop")).len(), 1);
        cluster.fails(&format!("{line} -n default"));
    }
    assert!(
        cluster
            .fails("app rm shop")
            .contains("no application shop in default")
    );
}

#[test]
fn a_stack_is_rolled_back_without_its_namespace_and_removed_only_with_it() {
    let cluster = with_shop();
    cluster.write("next.yaml", "services: {web: {image: 'web:2'}}");
    cluster.ok("stack deploy -c compose.yaml -c next.yaml shop");
    cluster.ok("app rollback shop --wait=false");
    cluster.ok("app sync shop --wait=false");
    assert!(
        cluster
            .ok("get statefulset web -n shop -o yaml")
            .contains("image: web:1")
    );
    cluster.ok("create rolebinding dev --clusterrole=edit --user=dev -n shop");
    for line in ["app rm shop --dry-run", "app rm shop --dry-run --as dev"] {
        let error = cluster.fails(line);
        assert!(error.contains(&format!("`skep {line} -n shop`")), "{error}");
    }
}

#[test]
fn an_application_in_any_other_namespace_gets_its_command() {
    let cluster = Cluster::start();
    cluster.ok("create namespace north");
    cluster.write(
        "app.yaml",
        "{apiVersion: skep.io/v1, kind: Application, metadata: {name: till}}",
    );
    cluster.ok("apply -f app.yaml -n north");
    for verb in ["status", "history", "diff", "sync", "rollback", "rm"] {
        let error = cluster.skep(&format!("app {verb} till")).err;
        assert!(
            error.contains(&format!("`skep app {verb} till -n north`")),
            "{error}"
        );
    }
}

#[test]
fn a_command_of_compose_without_the_word_stack_leads_to_the_one_with_it() {
    let cluster = with_shop();
    for line in [
        "ps",
        "down -v",
        "restart web",
        "stop",
        "start web",
        "kill web",
        "pull",
        "build",
        "images",
        "ls",
        "port web 80",
        "up -d",
        "up --build web",
        "exec web id",
        "exec web -- id",
        "run --rm web sh",
        "scale web=2",
        "top",
        "config",
        "logs",
        "logs -f web",
        "cp web:/etc/hosts .",
        "-f compose.yaml up -d",
        "-p shop ps",
        "-n shop restart web",
    ] {
        for program in ["", "compose", "docker compose", "docker-compose"] {
            let error = cluster.fails(&format!("{program} {line}"));
            assert!(
                error.contains(&format!("`skep stack {line}`")),
                "{program} {line}: {error}"
            );
            assert!(!error.contains("reset"), "{error}");
        }
    }
    for (line, advice) in [
        ("compose", "`skep stack`"),
        ("pause web", "use `stop` and `start`"),
        ("up --no-start", "use `pull` and `build`"),
        ("rm web", "removes a whole stack"),
        ("restart deployment/web", "`skep rollout restart`"),
        (
            "rollback shop",
            "`skep stack rollback shop`; otherwise `skep app rollback`",
        ),
        ("restore", "`skep stack restore`; otherwise `skep backup restore`"),
    ] {
        let error = cluster.fails(line);
        assert!(error.contains(advice), "{line}: {error}");
    }
}

#[test]
fn other_mistakes_lead_neither_to_stacks_nor_to_reset() {
    let cluster = with_shop();
    for line in [
        "logs other",
        "up --lisen x",
        "gte pods",
        "config vew",
        "backup ls",
        "get nothing",
        "wait",
        "restrat",
    ] {
        let error = cluster.fails(line);
        assert!(
            !error.contains("skep stack") && !error.contains("reset"),
            "{line}: {error}"
        );
    }
}

#[test]
fn a_user_of_one_namespace_finds_the_stack_and_its_application() {
    let cluster = with_shop();
    cluster.ok("create rolebinding dev --clusterrole=edit --user=dev -n shop");
    assert_eq!(list(&cluster, "stack ls -n shop --as dev")[0]["name"], "shop");
    assert_eq!(list(&cluster, "app history shop --as dev").len(), 1);
}

#[test]
fn a_timeout_without_waiting_gets_a_warning() {
    let cluster = with_shop();
    let warns = |flags: &str| {
        let outcome = cluster.skep(&format!("stack deploy -c compose.yaml shop {flags}"));
        outcome.err.contains("--timeout has no effect")
    };
    assert_eq!(
        ["--timeout 1s", "", "--wait --timeout 1s"].map(warns),
        [true, false, false]
    );
}

#[test]
fn a_user_of_one_namespace_leaves_the_classes_of_a_stack_to_the_administrator() {
    let cluster = with_shop();
    cluster.ok("create rolebinding dev --clusterrole=edit --user=dev -n shop");
    cluster.ok("stack deploy -c compose.yaml shop --as dev");
    let diff = cluster.ok("app diff shop -n shop");
    assert!(!diff.contains("is deleted"), "{diff}");
    let removed = cluster.ok("stack rm shop --volumes --as dev");
    assert!(removed.contains("kept: an administrator's"), "{removed}");
    cluster.ok("stack rm shop --volumes");
    cluster.fails("get storageclass shop.data");
}
