//! Admission of streams to pods: the operation CONNECT.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_access::Caller;
use skep_api::{Kind, ObjectKey, OperationType, default::NAMESPACE};
use skep_proto::exec_input::Input;

use super::{chain::review, request::Request};
use crate::{failure::Failure, streams::Streams};

/// Reviews the first message of a stream. A copy counts as the `tar` that `kubectl cp` would run.
pub(crate) async fn connect(streams: &Arc<Streams>, caller: &Caller, first: &Input) -> Result<(), Failure> {
    let (namespace, pod, subresource, mut options) = match first {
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
