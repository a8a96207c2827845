//! The lifecycle of a release of `examples/charts/shop`. Helm 3 patches objects, Helm 4 applies them server-side.

use skep_tests::{
    Cluster, Outcome, WEB_V1, WEB_V2, eventually,
    kubernetes::{Tool, in_repository},
    stand_in,
};

use super::WITHIN;

const REDIS: &str = "skep-test/redis:7";

struct Release {
    helm: Tool,
    kubectl: Tool,
}

impl Release {
    fn helm(&self, line: &str) -> String {
        self.helm.ok(&in_shop(line))
    }

    fn kubectl(&self, line: &str) -> String {
        self.kubectl.ok(&in_shop(line))
    }

    /// `install` or `upgrade`, with these values.
    fn try_deploy(&self, command: &str, values: &str) -> Outcome {
        let line = format!("{command} --wait --timeout=180s --set=database.image={REDIS},{values} shop");
        let chart = in_repository("examples/charts/shop");
        self.helm
            .run(&[in_shop(&line), vec![chart.to_str().unwrap()]].concat())
    }

    fn deploy(&self, command: &str, values: &str) {
        let outcome = self.try_deploy(command, values);
        assert_eq!(outcome.code, 0, "{outcome:?}\n{}", self.kubectl("events"));
    }

    /// The chart's test requests the version from the Service.
    fn assert_serves(&self, version: &str) {
        // Helm's wait ends before the old pods have left.
        self.kubectl("rollout status deployment/shop-web --timeout=120s");
        let report = self.helm("test shop --logs");
        assert!(report.lines().any(|line| line == version), "{report}");
    }

    /// The revision that the chart's hook has written to the database.
    fn schema(&self) -> String {
        self.kubectl("exec shop-database-0 -- redis-cli get schema")
    }

    fn password(&self) -> String {
        self.kubectl("get secret shop-database -o jsonpath={.data.password}")
    }
}

fn in_shop(line: &str) -> Vec<&str> {
    ["--namespace=shop"].into_iter().chain(line.split(' ')).collect()
}

fn release_lifecycle(helm: &str) {
    let cluster = Cluster::start_listening(&["--no-ingress"]);
    if !cluster
        .engine
        .docker(&["image", "inspect", REDIS])
        .status
        .success()
    {
        stand_in::make_redis(&cluster.engine, REDIS);
    }
    let release = Release {
        helm: cluster.tool(helm),
        kubectl: cluster.tool("kubectl"),
    };

    release.deploy("install --create-namespace", &format!("web.image={WEB_V1}"));
    let password = release.password();
    assert_eq!(release.schema(), "1\n");
    release.kubectl("wait deployment/shop-web --for=jsonpath={.spec.replicas}=2 --timeout=120s");

    release.deploy(
        "upgrade",
        &format!("web.image={WEB_V2},discount=20,ingress.enabled=false"),
    );
    release.assert_serves("v2");
    assert_eq!(release.schema(), "2\n");
    assert_eq!(release.password(), password, "lookup finds the first password");
    assert_eq!(release.kubectl("get ingresses,jobs -o name"), "");
    assert_eq!(
        release.kubectl("get deployment/shop-web -o jsonpath={.spec.replicas}"),
        "2"
    );
    assert_eq!(
        release.kubectl("get promo shop -o jsonpath={.spec}"),
        r#"{"banner":"Sale","percent":20}"#
    );

    release.helm("rollback shop 1 --wait --timeout=180s");
    release.assert_serves("v1");
    assert_eq!(
        release.kubectl("get ingresses -o name"),
        "ingress.networking.k8s.io/shop\n"
    );

    let refused = release.try_deploy("upgrade --no-hooks", &format!("web.image={WEB_V1},discount=95"));
    assert!(
        refused.code != 0 && refused.stderr.contains("spec.percent"),
        "{refused:?}"
    );
    assert!(release.helm("history shop").contains("Rollback to 1"));

    release.helm("uninstall shop --wait --timeout=180s");
    eventually("only the test's pod and the data are left", WITHIN, || {
        let left = release.kubectl("get all,pvc,secrets,promo,roles -o name");
        (left == "pod/shop-test\npersistentvolumeclaim/data-shop-database-0\n").then_some(())
    });
}

#[test]
fn helm_3_installs_upgrades_rolls_back_and_uninstalls() {
    release_lifecycle("helm-3");
}

#[test]
fn helm_4_installs_upgrades_rolls_back_and_uninstalls() {
    release_lifecycle("helm-4");
}
