//! Exec and port-forward as browsers and the Python and JavaScript clients speak them, to a scripted pod.

use std::{convert::Infallible, sync::Arc};

use futures::{FutureExt, SinkExt, StreamExt};
use http::{Response, header::SEC_WEBSOCKET_PROTOCOL};
use http_body_util::Full;
use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use skep_proto::{ExecOutput, Opened, TerminalSize, exec_input::Input, exec_output::Output};
use skep_server_rest::streams::{
    self, Connect, Inputs,
    Subresource::{self, Attach, Exec, PortForward},
    Target,
};
use tokio::{io::DuplexStream, sync::mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::{
    WebSocketStream, client_async,
    tungstenite::{Error, Message, client::IntoClientRequest},
};
use tonic::Status;

const V4: &str = "v4.channel.k8s.io";

struct Client {
    socket: WebSocketStream<DuplexStream>,
    pods: mpsc::Receiver<Pod>,
}

struct Pod {
    inputs: Inputs,
    outputs: mpsc::Sender<Result<ExecOutput, Status>>,
}

impl Client {
    /// The error is the message of a refusal.
    async fn open(subresource: Subresource, query: &str, protocols: &str) -> Result<Self, String> {
        let (near, far) = tokio::io::duplex(1 << 16);
        let (opened, pods) = mpsc::channel(8);
        let connect: Connect = Arc::new(move |inputs| {
            let (outputs, receiver) = mpsc::channel(8);
            opened.try_send(Pod { inputs, outputs }).unwrap();
            async { Ok(ReceiverStream::new(receiver).boxed()) }.boxed()
        });
        let target = Target {
            namespace: "shop".into(),
            pod: "web".into(),
            subresource,
        };
        let service = service_fn(move |request| {
            streams::serve(request, target.clone(), connect.clone()).map(|served| {
                let refusal = |status: Status| Response::new(status.message().to_owned().into());
                Ok::<_, Infallible>(served.unwrap_or_else(refusal).map(Full::new))
            })
        });
        tokio::spawn(
            http1::Builder::new()
                .serve_connection(TokioIo::new(far), service)
                .with_upgrades(),
        );
        let mut request = format!("ws://localhost/?{query}").into_client_request().unwrap();
        request
            .headers_mut()
            .insert(SEC_WEBSOCKET_PROTOCOL, protocols.parse().unwrap());
        match client_async(request, near).await {
            Ok((socket, _)) => Ok(Self { socket, pods }),
            Err(Error::Http(response)) => Err(String::from_utf8(response.into_body().unwrap()).unwrap()),
            Err(other) => panic!("{other}"),
        }
    }

    /// The pod's end of the next stream, and its first message.
    async fn pod(&mut self) -> (Pod, Input) {
        let mut pod = self.pods.recv().await.unwrap();
        let first = pod.read().await;
        (pod, first)
    }

    async fn send(&mut self, message: impl Into<Message>) {
        self.socket.send(message.into()).await.unwrap();
    }

    /// All messages until the server closes the connection.
    async fn read_to_end(self) -> Vec<String> {
        let messages: Vec<Message> = self.socket.map(Result::unwrap).collect().await;
        let data = messages
            .iter()
            .filter(|message| message.is_binary() || message.is_text());
        data.map(|message| message.to_text().unwrap().to_owned())
            .collect()
    }
}

impl Pod {
    async fn read(&mut self) -> Input {
        self.inputs.next().await.unwrap().unwrap().input.unwrap()
    }

    async fn write(&self, outputs: impl IntoIterator<Item = Output>) {
        for output in outputs.into_iter().map(Some) {
            self.outputs.send(Ok(ExecOutput { output })).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_command_gets_input_and_reports_output_and_exit_code() {
    let query = "command=sh&command=&command=a+b&stdin=True&stdout=True&stderr=True&tty=False";
    let mut client = Client::open(Exec, query, "v9.channel.k8s.io, v4.channel.k8s.io")
        .await
        .unwrap();
    let (mut pod, first) = client.pod().await;
    assert!(
        matches!(first, Input::Start(start) if start.command == ["sh", "", "a b"] && start.stdin && !start.tty)
    );
    for message in [
        "",
        "\x09unknown",
        "\x04{",
        "\x04{\"Width\":80,\"Height\":24}",
        "\0in",
    ] {
        client.send(message).await;
    }
    assert_eq!(
        pod.read().await,
        Input::Resize(TerminalSize {
            columns: 80,
            rows: 24
        })
    );
    assert_eq!(pod.read().await, Input::Stdin("in".into()));
    pod.write([
        Output::Stdout("out".into()),
        Output::Stderr("err".into()),
        Output::ExitCode(3),
    ])
    .await;
    let messages = client.read_to_end().await;
    assert_eq!(messages[..3], ["\x01", "\x01out", "\x02err"]);
    let status: Value = serde_json::from_str(messages[3].strip_prefix('\x03').unwrap()).unwrap();
    assert_eq!(status["details"]["causes"][0]["message"], "3");
}

#[tokio::test]
async fn base64_channels_are_text_and_unrequested_output_is_dropped() {
    let mut client = Client::open(Attach, "stdin=1&stdout=1", "base64.channel.k8s.io")
        .await
        .unwrap();
    let (mut pod, _) = client.pod().await;
    client.send("0aW4=").await;
    assert_eq!(pod.read().await, Input::Stdin("in".into()));
    pod.write([
        Output::Stderr("err".into()),
        Output::Stdout("out".into()),
        Output::ExitCode(1),
    ])
    .await;
    assert_eq!(client.read_to_end().await, ["1", "1b3V0"]);
}

#[tokio::test]
async fn a_lost_node_is_not_taken_for_success() {
    let mut client = Client::open(Exec, "command=sh&stderr=1", V4).await.unwrap();
    drop(client.pod().await);
    assert!(client.read_to_end().await[0].contains("the connection to the pod's node was lost"));
}

#[tokio::test]
async fn each_forwarded_port_has_a_data_and_an_error_channel() {
    let mut client = Client::open(PortForward, "ports=80,81", V4).await.unwrap();
    let (closed, _) = client.pod().await;
    let (mut open, _) = client.pod().await;
    closed
        .outputs
        .send(Err(Status::failed_precondition("refused")))
        .await
        .unwrap();
    client.send("\x02ping").await;
    assert_eq!(open.read().await, Input::Stdin("ping".into()));
    open.write([
        Output::Opened(Opened::default()),
        Output::Stdout("pong".into()),
        Output::StdoutClosed(true),
    ])
    .await;
    assert_eq!(
        client.read_to_end().await,
        [
            "\0P\0",
            "\x01P\0",
            "\x02Q\0",
            "\x03Q\0",
            "\x01refused",
            "\x02pong"
        ]
    );
}

#[tokio::test]
async fn bad_requests_are_refused_before_the_upgrade() {
    for (subresource, query, protocol, why) in [
        (Exec, "command=sh", V4, "set stdin, stdout or stderr"),
        (Exec, "command=sh&stdout=1", "chat", "use v5.channel.k8s.io or"),
        (PortForward, "", V4, "ports: name 1 to 32 ports"),
        (PortForward, "ports=65536", V4, "not a number from 1 to 65535"),
    ] {
        let refusal = Client::open(subresource, query, protocol).await.err().unwrap();
        assert!(refusal.contains(why), "{refusal}");
    }
}

#[tokio::test(start_paused = true)]
async fn input_reaches_a_command_that_starts_after_the_client_has_left() {
    for protocol in [V4, "v5.channel.k8s.io"] {
        let mut client = Client::open(Exec, "command=tar&stdin=1", protocol).await.unwrap();
        let (mut pod, _) = client.pod().await;
        client.send("\0archive").await;
        client.socket.close(None).await.unwrap();
        tokio::time::sleep(std::time::Duration::from_secs(60)).await;
        assert!(!pod.outputs.is_closed());
        assert_eq!(pod.read().await, Input::Stdin("archive".into()));
        assert_eq!(pod.read().await, Input::StdinClosed(true));
        pod.outputs.closed().await;
    }
}

#[tokio::test]
async fn messages_are_no_larger_than_those_of_kubernetes() {
    let mut client = Client::open(PortForward, "ports=80", V4).await.unwrap();
    let (pod, _) = client.pod().await;
    pod.write([
        Output::Opened(Opened::default()),
        Output::Stdout(vec![b'x'; 70_000]),
        Output::StdoutClosed(true),
    ])
    .await;
    let lengths: Vec<usize> = client.read_to_end().await.iter().map(String::len).collect();
    assert_eq!(lengths, [3, 3, 32_769, 32_769, 4465]);
}
