//! The engine as the agent sees it: requests that take time and can fail.

use std::{collections::BTreeMap, future::ready, sync::MutexGuard, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skep_agent_runtime::{
    Container, ContainerEvent, ContainerSpec, Credentials, EngineInfo, EngineStorage, Exec, ExecInput,
    ExecSpec, ImageInfo, LogOptions, Network, NetworkInfo, Output, Process, Runtime, RuntimeError, Usage,
};
use tokio::{
    sync::{mpsc, oneshot},
    time::sleep,
};
use tokio_stream::wrappers::{BroadcastStream, ReceiverStream};

use crate::{
    engine::FakeRuntime,
    hooks::Request,
    state::{Hang, State},
};

#[async_trait]
impl Runtime for FakeRuntime {
    async fn info(&self) -> Result<EngineInfo, RuntimeError> {
        self.quick(|state| EngineInfo {
            id: state.id.clone(),
            version: "1.2.3".to_owned(),
            root: "/".into(),
            runtimes: vec!["runc".to_owned()],
            ..state.features.clone()
        })
        .await
    }

    async fn ping(&self) -> Result<(), RuntimeError> {
        self.pass(&[Hang::Dockerd, Hang::Containerd]).await;
        self.check()
    }

    fn storage(&self) -> Option<&dyn EngineStorage> {
        self.lock().pauses.is_some().then_some(self)
    }

    fn process(&self, pid: i32) -> Option<Process> {
        self.lock().processes.get(&pid).copied()
    }

    async fn processes(&self, id: &str) -> Result<Vec<Vec<String>>, RuntimeError> {
        let container = self.quick(|state| state.container(id).cloned()).await??;
        let shim = self.process(container.pid).and_then(|process| process.shim);
        self.pass(&[Hang::Containerd, Hang::Shim(shim.unwrap_or(0))])
            .await;
        Ok(vec![vec!["CMD".to_owned()], vec![container.image]])
    }

    async fn ensure_network(&self, network: &Network) -> Result<bool, RuntimeError> {
        self.quick(|state| state.ensure_network(network)).await?
    }

    async fn networks_at(&self, cidr: &str) -> Result<Vec<NetworkInfo>, RuntimeError> {
        self.quick(|state| state.networks_at(cidr)).await
    }

    async fn leave_network(&self, _: &str, id: &str) -> Result<(), RuntimeError> {
        self.quick(|state| state.leave_network(id)).await
    }

    async fn remove_network(&self, name: &str) -> Result<(), RuntimeError> {
        self.quick(|state| state.remove_network(name)).await?
    }

    async fn pull(&self, image: &str, _: Option<&Credentials>) -> Result<(), RuntimeError> {
        let allowed = {
            let mut state = self.available()?;
            state.pulls += 1;
            state.pulls_allowed
        };
        tokio::task::yield_now().await;
        if allowed {
            self.available()?.images.insert(image.to_owned());
            Ok(())
        } else {
            Err(RuntimeError::Engine(format!("pull access denied for {image}")))
        }
    }

    async fn image(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        let known = self.quick(|state| state.images.contains(image) || state.hooks.has_image(image));
        Ok(known.await?.then(|| image_info(image)))
    }

    async fn images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.quick(|state| state.images.iter().map(|name| image_info(name)).collect())
            .await
    }

    async fn remove_image(&self, id: &str) -> Result<(), RuntimeError> {
        let name = id.trim_start_matches("sha256:");
        self.quick(|state| state.images.remove(name)).await?;
        Ok(())
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<String, RuntimeError> {
        self.request(Request::Launch, |state| state.create(spec)).await
    }

    async fn start(&self, id: &str) -> Result<(), RuntimeError> {
        self.request(Request::Launch, |state| self.run(state, id)).await?
    }

    async fn stop(&self, id: &str, grace: Duration) -> Result<(), RuntimeError> {
        self.request(Request::Stop(grace), |state| state.stop(id)).await
    }

    async fn remove(&self, id: &str) -> Result<(), RuntimeError> {
        self.quick(|state| state.remove(id)).await
    }

    async fn set_cpus(&self, id: &str, cpus: &str) -> Result<(), RuntimeError> {
        self.quick(|state| {
            if state.containers.contains_key(id) {
                state.cpus.insert(id.to_owned(), cpus.to_owned());
            }
        })
        .await
    }

    async fn usage(&self, id: &str, _: bool) -> Result<Option<Usage>, RuntimeError> {
        self.quick(|state| {
            let usage = state.usages.get(id).copied().unwrap_or_default();
            state.containers.contains_key(id).then_some(usage)
        })
        .await
    }

    async fn container(&self, id: &str) -> Result<Option<Container>, RuntimeError> {
        self.quick(|state| {
            state.inspects += 1;
            state.containers.get(id).cloned()
        })
        .await
    }

    async fn containers(&self, labels: &BTreeMap<String, String>) -> Result<Vec<Container>, RuntimeError> {
        self.quick(|state| state.select(|container| matches(&container.labels, labels)))
            .await
    }

    async fn labelled(&self, label: &str) -> Result<Vec<Container>, RuntimeError> {
        self.quick(|state| state.select(|container| container.labels.contains_key(label)))
            .await
    }

    async fn events(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError> {
        self.check()?;
        let state = self.available()?;
        let events = BroadcastStream::new(state.events.subscribe());
        let mut outages = state.outages.subscribe();
        drop(state);
        let connection = self.connection.clone();
        let labels = labels.clone();
        let gapless = events.take_while(|event| ready(event.is_ok()));
        let selected = gapless.filter_map(move |event| {
            let event = event.ok().filter(|event| matches(&event.labels, &labels));
            ready(event.filter(|_| connection.is_open()))
        });
        let outage = async move { outages.changed().await };
        Ok(selected.take_until(outage).boxed())
    }

    async fn logs(
        &self,
        id: &str,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
        let container = self.quick(|state| state.container(id).cloned()).await??;
        let line = Output::Stdout(Bytes::from(format!("this is {}\n", container.name)));
        let rest = if options.follow {
            stream::pending().boxed()
        } else {
            stream::empty().boxed()
        };
        Ok(stream::iter([Ok(line)]).chain(rest).boxed())
    }

    /// Returns the command and its input as output, with exit code 0; `false` exits with 1.
    async fn exec(&self, id: &str, spec: &ExecSpec) -> Result<Exec, RuntimeError> {
        self.quick(|state| state.container(id).map(|_| ())).await??;
        self.pass(&[Hang::Containerd]).await;
        let (input, mut inputs) = mpsc::channel(8);
        let (output, outputs) = mpsc::channel(8);
        let (code, exit_code) = oneshot::channel();
        let spec = spec.clone();
        tokio::spawn(async move {
            let command = spec.command.join(" ");
            let _ = output
                .send(Ok(Output::Stdout(Bytes::from(format!("{command}\n")))))
                .await;
            while spec.stdin
                && let Some(input) = inputs.recv().await
            {
                if let ExecInput::Stdin(bytes) = input {
                    let _ = output.send(Ok(Output::Stderr(bytes))).await;
                }
            }
            let _ = code.send(Ok(i32::from(spec.command == ["false"])));
        });
        let output = ReceiverStream::new(outputs).boxed();
        Ok(Exec {
            input,
            output,
            exit_code,
        })
    }
}

impl FakeRuntime {
    /// Sends a request and waits for the answer. The request takes effect even if the agent or the engine fails before the
    /// answer arrives.
    async fn request<T>(
        &self,
        request: Request,
        work: impl FnOnce(&mut State) -> T,
    ) -> Result<T, RuntimeError> {
        self.check()?;
        match request {
            Request::Quick => self.pass(&[Hang::Dockerd]).await,
            Request::Launch | Request::Stop(_) => self.pass(&[Hang::Dockerd, Hang::Containerd]).await,
        }
        let latency = self.connection.latency(request);
        if latency.is_zero() {
            return self.apply(work);
        }
        sleep(latency).await;
        let answer = self.apply(work)?;
        sleep(latency).await;
        self.check().map(|()| answer)
    }

    /// Waits while one of these parts hangs.
    async fn pass(&self, parts: &[Hang]) {
        let mut hang = self.lock().hang.subscribe();
        while parts.contains(&hang.borrow_and_update()) {
            hang.changed().await.expect("the engine has the sender");
        }
    }

    async fn quick<T>(&self, work: impl FnOnce(&mut State) -> T) -> Result<T, RuntimeError> {
        self.request(Request::Quick, work).await
    }

    fn apply<T>(&self, work: impl FnOnce(&mut State) -> T) -> Result<T, RuntimeError> {
        let mut state = self.available()?;
        Ok(work(&mut state))
    }

    fn check(&self) -> Result<(), RuntimeError> {
        if !self.connection.is_open() {
            return Err(RuntimeError::Unavailable("the agent is gone".to_owned()));
        }
        self.available().map(drop)
    }

    fn available(&self) -> Result<MutexGuard<'_, State>, RuntimeError> {
        let state = self.lock();
        if state.away {
            Err(RuntimeError::Unavailable("the fake engine is away".to_owned()))
        } else {
            Ok(state)
        }
    }

    /// Starts a container, and schedules the exit of its program.
    fn run(&self, state: &mut State, id: &str) -> Result<(), RuntimeError> {
        if let Some(container) = state.start(id)?
            && let Some(time) = state.hooks.exits_after(&container.image)
        {
            let engine = self.clone();
            tokio::spawn(async move {
                sleep(time).await;
                engine.exit(&container.id, 0);
            });
        }
        Ok(())
    }
}

fn matches(container: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted
        .iter()
        .all(|(key, value)| container.get(key) == Some(value))
}

fn image_info(name: &str) -> ImageInfo {
    ImageInfo {
        id: format!("sha256:{name}"),
        names: vec![name.to_owned()],
        ..ImageInfo::default()
    }
}
