//! Lists and signals the processes of a stack's containers.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use skep_client::stream;
use skep_proto::{ExecStart, ProcessStart, exec_input::Input, process_start::Action};

use super::{Services, inventory::Item, running, status::Service};

impl Services<'_> {
    /// The rows of `ps -ef` for a service's container in a pod, with the titles first.
    ///
    /// # Errors
    /// If the container does not run, or the server refuses.
    pub async fn processes(&self, service: &Service, pod: &Item) -> anyhow::Result<Vec<Vec<String>>> {
        let answer = self.act(service, pod, Action::List(true)).await?;
        serde_json::from_slice(&answer).context("the node's answer is malformed")
    }

    /// Sends a signal to the containers of these services, or of all. As in Docker, SIGKILL leaves a service stopped whatever
    /// its restart policy; `timeout` limits the wait for that.
    ///
    /// # Errors
    /// If a name or the signal is unknown, or the server refuses.
    pub async fn kill(&self, names: &[String], signal: &str, timeout: Duration) -> anyhow::Result<()> {
        ensure!(!signal.is_empty(), "--signal is empty: write one such as HUP");
        let stops = matches!(
            signal.to_ascii_uppercase().trim_start_matches("SIG"),
            "KILL" | "9"
        );
        for service in self.named(names)? {
            if stops {
                // First, or the node would start the container again.
                running::stop(self.ctx, &service.workload).await?;
            }
            for pod in service.pods.iter().filter(|pod| service.runs_in(pod)) {
                match self.act(service, pod, Action::Signal(signal.to_owned())).await {
                    // The stop may have been faster; the wait below checks the outcome.
                    Err(error) if stops && !skep_client::errors::is_unimplemented(&error) => {}
                    sent => {
                        sent?;
                        self.ctx.note(format_args!("{} got {signal}", pod.id));
                    }
                }
            }
        }
        if stops {
            self.stop(names, Some(timeout)).await?;
        }
        Ok(())
    }

    async fn act(&self, service: &Service, pod: &Item, action: Action) -> anyhow::Result<Vec<u8>> {
        let exec = ExecStart {
            namespace: pod.id.namespace.clone(),
            pod: pod.id.name.clone(),
            container: service.name().to_owned(),
            ..ExecStart::default()
        };
        stream::output(
            self.ctx,
            Input::Process(ProcessStart {
                exec: Some(exec),
                action: Some(action),
            }),
        )
        .await
    }
}
