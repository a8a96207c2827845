//! Commands in running containers.

use futures::StreamExt;
use skep_agent_runtime::{
    AttachSpec, ContainerSpec, Exec, ExecInput, ExecSpec, Output, Runtime, RuntimeError,
};

use crate::engine::{Engine, bytes, until};

#[tokio::test]
async fn a_command_has_output_and_an_exit_code() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    assert_eq!(
        engine
            .exec(&id, &["busybox", "sh", "-c", "echo hello; exit 5"])
            .await,
        ("hello\n".to_owned(), 5)
    );
}

#[tokio::test]
async fn errors_of_a_command_come_apart_from_its_output() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let exec = start(
        &engine,
        &id,
        ExecSpec {
            command: shell("echo oops >&2"),
            ..ExecSpec::default()
        },
    )
    .await;
    let chunks: Vec<_> = exec.output.collect().await;
    assert_eq!(chunks, [Ok(Output::Stderr("oops\n".into()))]);
}

#[tokio::test]
async fn closing_its_input_ends_a_command_and_its_last_output_still_comes() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    // Counts its input only after the end of it.
    let spec = ExecSpec {
        command: shell("wc -c"),
        stdin: true,
        ..ExecSpec::default()
    };
    let Exec {
        input,
        output,
        exit_code,
    } = start(&engine, &id, spec).await;
    for _ in 0..100 {
        input
            .send(ExecInput::Stdin(vec![b'x'; 1000].into()))
            .await
            .expect("it reads");
    }
    drop(input);
    let text: Vec<_> = output.map(|chunk| bytes(chunk.expect("output"))).collect().await;
    assert_eq!(text.concat(), b"100000\n");
    assert_eq!(exit_code.await, Ok(Ok(0)));
}

#[tokio::test]
async fn a_terminal_has_the_size_it_is_given_and_follows_it() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let command = shell("while read line; do stty size; done");
    let spec = ExecSpec {
        command,
        stdin: true,
        tty: true,
        size: Some((101, 41)),
        ..ExecSpec::default()
    };
    let Exec {
        input,
        mut output,
        exit_code,
    } = start(&engine, &id, spec).await;
    let mut seen = String::new();
    for (size, expected) in [(None, "41 101"), (Some((88, 33)), "33 88")] {
        if let Some((columns, rows)) = size {
            input
                .send(ExecInput::Resize(columns, rows))
                .await
                .expect("it runs");
        }
        input.send(ExecInput::Stdin("\n".into())).await.expect("it reads");
        while !seen.contains(expected) {
            let chunk = output
                .next()
                .await
                .unwrap_or_else(|| panic!("no {expected} in {seen:?}"));
            seen.push_str(&String::from_utf8_lossy(&bytes(chunk.expect("output"))));
        }
    }
    // End of file, as typed.
    input
        .send(ExecInput::Stdin("\u{4}".into()))
        .await
        .expect("it reads");
    while output.next().await.is_some() {}
    assert_eq!(exit_code.await, Ok(Ok(0)));
}

#[tokio::test]
async fn a_terminal_passes_ctrl_p_on_at_once() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let spec = ExecSpec {
        command: shell("stty raw -echo; echo ready; dd bs=1 count=1 2>/dev/null | od -An -tx1"),
        stdin: true,
        tty: true,
        ..ExecSpec::default()
    };
    let mut exec = start(&engine, &id, spec).await;
    let mut seen = String::new();
    for (wanted, typed) in [("ready", "\u{10}"), ("10", "")] {
        while !seen.contains(wanted) {
            let chunk = exec.output.next().await;
            let chunk = chunk.unwrap_or_else(|| panic!("no {wanted} in {seen:?}"));
            seen.push_str(&String::from_utf8_lossy(&bytes(chunk.expect("output"))));
        }
        if !typed.is_empty() {
            exec.input
                .send(ExecInput::Stdin(typed.into()))
                .await
                .expect("it reads");
        }
    }
}

#[tokio::test]
async fn a_terminal_may_show_any_byte() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let spec = ExecSpec {
        command: shell("printf '\\001\\002\\000abcdefghijkl'"),
        tty: true,
        ..ExecSpec::default()
    };
    let Exec {
        input,
        output,
        exit_code,
    } = start(&engine, &id, spec).await;
    let text: Vec<_> = output.map(|chunk| bytes(chunk.expect("output"))).collect().await;
    assert_eq!(text.concat(), b"\x01\x02\x00abcdefghijkl");
    assert_eq!(exit_code.await, Ok(Ok(0)));
    drop(input);
}

#[tokio::test]
async fn a_container_that_has_ended_runs_no_command() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("true")).await;
    engine.ended(&id).await;
    let spec = ExecSpec {
        command: shell("true"),
        ..ExecSpec::default()
    };
    let error = engine
        .docker
        .exec(&id, &spec)
        .await
        .err()
        .map(|error| error.to_string());
    assert!(
        error
            .as_ref()
            .is_some_and(|words| words.contains("is not running")),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_command_that_is_missing_is_reported() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let (text, code) = engine.exec(&id, &["/bin/nope"]).await;
    assert!(text.contains("/bin/nope"), "{text}");
    assert!([126, 127].contains(&code), "{code}");
}

#[tokio::test]
async fn letting_go_of_a_command_leaves_the_container_alone() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let spec = ExecSpec {
        command: shell("cat; touch /done"),
        stdin: true,
        ..ExecSpec::default()
    };
    drop(start(&engine, &id, spec).await);
    until("the command notices", || async {
        (engine.exec(&id, &["busybox", "test", "-e", "/done"]).await.1 == 0).then_some(())
    })
    .await;
    assert!(engine.container(&id).await.pid > 0);
}

#[tokio::test]
async fn a_command_that_ends_with_its_caller_leaves_no_process() {
    let engine = Engine::new().await;
    let id = engine.run(&engine.script("sleep 1000")).await;
    let spec = ExecSpec {
        command: shell("busybox sleep 4321; true"),
        ends_with_caller: true,
        ..ExecSpec::default()
    };
    let processes = || async { engine.exec(&id, &["busybox", "ps", "-o", "args"]).await.0 };
    let exec = start(&engine, &id, spec).await;
    until("the command runs", || async {
        processes().await.contains("\nbusybox sleep 4321").then_some(())
    })
    .await;
    drop(exec);
    until("nothing of the command is left", || async {
        (!processes().await.contains("4321")).then_some(())
    })
    .await;
    assert!(engine.container(&id).await.pid > 0, "the container runs on");
}

#[tokio::test]
async fn a_container_that_is_gone_runs_no_command() {
    let engine = Engine::new().await;
    let spec = ExecSpec {
        command: shell("true"),
        ..ExecSpec::default()
    };
    let error = engine.docker.exec("skep-agent-test-gone", &spec).await.err();
    assert!(matches!(error, Some(RuntimeError::NotFound(_))), "{error:?}");
}

async fn start(engine: &Engine, id: &str, spec: ExecSpec) -> Exec {
    engine.docker.exec(id, &spec).await.expect("it starts")
}

fn shell(script: &str) -> Vec<String> {
    ["busybox", "sh", "-c", script].map(str::to_owned).to_vec()
}

#[tokio::test]
async fn attaching_gives_output_and_exit_code_and_after_the_exit_only_a_replay_does() {
    let engine = Engine::new().await;
    let spec = ContainerSpec {
        stdin: true,
        stdin_once: true,
        ..engine.script("wc -c; exit 3")
    };
    let id = engine.run(&spec).await;
    let attach = |replay| engine.docker.attach(&id, AttachSpec { stdin: true, replay });
    for replay in [false, true] {
        let Exec {
            input,
            output,
            exit_code,
        } = attach(replay).await.unwrap();
        assert_eq!(
            input.send(ExecInput::Stdin("hello".into())).await.is_err(),
            replay
        );
        drop(input);
        assert_eq!(
            output.collect::<Vec<_>>().await,
            [Ok(Output::Stdout("5\n".into()))]
        );
        assert_eq!(exit_code.await.unwrap(), Ok(3));
    }
    assert!(matches!(attach(false).await, Err(RuntimeError::Invalid(_))));
}
