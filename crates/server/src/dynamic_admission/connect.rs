//! Admission of streams to pods: the operation CONNECT.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_access::Caller;
use skep_api::{Kind, ObjectKey, OperationType, default::NAMESPACE};
use skep_proto::{ExecStart, ProcessStart, exec_input::Input, process_start::Action};

use super::{chain::review, request::Request};
use crate::{failure::Failure, streams::Streams};

/// Reviews the first message of a stream. A copy counts as the `tar` that `kubectl cp` would run.
pub(crate) async fn connect(streams: &Arc<Streams>, caller: &Caller, first: &Input) -> Result<(), Failure> {
    let equivalent = match first {
        Input::Process(start) => Some(Input::Start(as_exec(start))),
        _ => None,
    };
    let (namespace, pod, subresource, mut options) = match equivalent.as_ref().unwrap_or(first) {
        Input::Start(to) => (
            &to.namespace,
            &to.pod,
            "exec",
            json!({
                "kind": "PodExecOptions", "container": to.container, "command": to.command,
                "stdin": to.stdin, "stdout": true, "stderr": !to.tty, "tty": to.tty,
            }),
        ),
        Input::Copy(to) => (
            &to.namespace,
            &to.pod,
            "exec",
            json!({
                "kind": "PodExecOptions", "container": to.container, "command": ["tar", to.path],
                "stdin": to.upload.is_some(), "stdout": true,
            }),
        ),
        Input::Attach(to) => (
            &to.namespace,
            &to.pod,
            "attach",
            json!({ "kind": "PodAttachOptions", "container": to.container, "stdin": to.stdin, "stdout": true }),
        ),
        Input::PortForward(to) => (
            &to.namespace,
            &to.pod,
            "portforward",
            json!({ "kind": "PodPortForwardOptions", "ports": [to.port] }),
        ),
        _ => return Ok(()),
    };
    options["apiVersion"] = "v1".into();
    let key = ObjectKey::new(
        if namespace.is_empty() {
            NAMESPACE
        } else {
            namespace
        },
        pod,
    );
    let request = Request {
        subresource,
        ..Request::new(OperationType::Connect, Kind::Pod, &key, &caller.user)
    };
    review(streams, &streams.replica.view(), request, options, Value::default)
        .await
        .map(drop)
}

/// The command with the same effect. `PodExecOptions` has no user and no variables, and a policy on commands has to see them.
fn as_exec(start: &ProcessStart) -> ExecStart {
    let mut exec = start.exec.clone().unwrap_or_default();
    let mut words = Vec::new();
    match &start.action {
        Some(Action::Run(run)) => {
            if !run.user.is_empty() {
                words.extend(["runuser", "-u", &run.user, "--"]);
            }
            if !run.working_dir.is_empty() {
                words.extend(["env", "-C", &run.working_dir]);
            }
            words.extend((!run.env.is_empty()).then_some("env"));
            words.extend(run.env.iter().chain(&exec.command).map(String::as_str));
        }
        Some(Action::Signal(signal)) => words.extend(["kill", "-s", signal, "1"]),
        Some(Action::List(_)) | None => words.extend(["ps", "-ef"]),
    }
    exec.command = words.into_iter().map(str::to_owned).collect();
    exec
}
