//! Creating containers.

use skep_agent_runtime::{ContainerSpec, Runtime, RuntimeError};

use crate::engine::{Engine, docker};

#[tokio::test]
async fn creating_twice_answers_with_the_same_container() {
    let engine = Engine::new().await;
    let spec = engine.script("true");
    let first = engine.docker.create(&spec).await.expect("it is made");
    let second = engine.docker.create(&spec).await.expect("it is found");
    assert_eq!(first, second);
}

#[tokio::test]
async fn a_name_that_another_container_has_is_refused() {
    let engine = Engine::new().await;
    let spec = engine.script("true");
    engine.docker.create(&spec).await.expect("it is made");
    let mut other = spec.clone();
    other.labels.insert("skep.io/attempt".to_owned(), "1".to_owned());
    let error = engine.docker.create(&other).await.expect_err("the labels differ");
    assert!(
        error.to_string().contains("already in use by container"),
        "{error}"
    );
    assert!(
        error.to_string().ends_with("it is not this pod's: remove it"),
        "{error}"
    );
}

#[tokio::test]
async fn a_missing_image_is_reported_with_the_engines_message() {
    let engine = Engine::new().await;
    let spec = ContainerSpec {
        image: "skep-agent-test/nowhere:1".to_owned(),
        ..engine.script("true")
    };
    let error = engine
        .docker
        .create(&spec)
        .await
        .expect_err("the image is missing");
    assert_eq!(
        error,
        RuntimeError::NotFound("No such image: skep-agent-test/nowhere:1".to_owned())
    );
}

#[tokio::test]
async fn entry_point_command_variables_and_directory_reach_the_process() {
    let engine = Engine::new().await;
    let spec = ContainerSpec {
        entrypoint: vec!["/bin/busybox".to_owned()],
        command: ["sh", "-c", "pwd; echo \"$GREETING\""]
            .map(str::to_owned)
            .to_vec(),
        env: vec!["GREETING=hello = world".to_owned()],
        working_dir: "/bin".to_owned(),
        ..engine.script("")
    };
    assert_eq!(engine.output_of(&spec).await, "/bin\nhello = world\n");
}

#[tokio::test]
async fn the_engine_knows_the_time_to_end_and_runs_no_check_of_its_own() {
    let engine = Engine::new().await;
    for (grace, expected) in [(120, 120), (1, 10)] {
        let spec = ContainerSpec {
            grace_seconds: Some(grace),
            ..engine.script("true")
        };
        let id = engine.docker.create(&spec).await.expect("it is made");
        let format = "{{.Config.StopTimeout}} {{json .Config.Healthcheck.Test}}";
        assert_eq!(
            docker(&["inspect", "-f", format, &id]),
            format!("{expected} [\"NONE\"]\n")
        );
        engine.docker.remove(&id).await.expect("it is removed");
    }
}

#[tokio::test]
async fn logs_are_bounded() {
    let engine = Engine::new().await;
    // 1 MiB of lines into a log of 64 KiB.
    let script = "i=0; while [ $i -lt 16384 ]; do echo 0123456789012345678901234567890123456789012345678901234567890123; i=$((i+1)); done";
    let spec = ContainerSpec {
        log_bytes_max: 64 * 1024,
        ..engine.script(script)
    };
    let log = engine.output_of(&spec).await;
    assert!(
        !log.is_empty() && log.len() < 64 * 1024,
        "{} bytes are left",
        log.len()
    );
}

#[tokio::test]
async fn the_root_directory_can_be_mounted_without_a_stated_propagation() {
    let engine = Engine::new().await;
    let mut spec = engine.script("true");
    spec.mounts.push(skep_agent_runtime::Mount {
        source: "/".into(),
        target: "/rootfs".to_owned(),
        read_only: true,
        propagation: "rprivate",
    });
    engine
        .docker
        .create(&spec)
        .await
        .expect("the engine takes the mount");
}

#[tokio::test]
async fn a_name_that_stands_for_another_image_than_the_checked_one_creates_nothing() {
    let engine = Engine::new().await;
    let mut spec = engine.script("true");
    spec.image_id = format!("sha256:{}", "0".repeat(64));
    let error = engine.docker.create(&spec).await.expect_err("the tag has moved");
    assert!(matches!(error, RuntimeError::NotFound(_)), "{error}");
    assert_eq!(
        engine.docker.containers(&engine.labels()).await.expect("a list"),
        []
    );

    let image = engine.docker.image(&spec.image).await.expect("an answer");
    spec.image_id = image.expect("the image").id;
    engine.docker.create(&spec).await.expect("it is made");
}

#[tokio::test]
async fn a_mark_that_is_covered_reads_as_absent() {
    let engine = Engine::new().await;
    let mut spec = engine.script("true");
    spec.labels
        .insert(skep_api::marks::ENGINE_SHIM.to_owned(), String::new());
    let id = engine.docker.create(&spec).await.expect("it is made");
    let listed = engine.docker.containers(&engine.labels()).await.expect("a list");
    let found = engine.docker.container(&id).await.expect("an answer");
    assert_eq!(listed[0].labels, engine.labels());
    assert_eq!(found.expect("the container").labels, engine.labels());
}
