//! The daily commands on a stack. None of them may cost a row, or change its version unasked.

use super::{model::Life, operations::Step};
use crate::site::{apps::exec, stacks::build};

/// Each leaves the stack serving. They run in the project's directory.
pub(super) const COMMANDS: [&str; 6] = [
    "skep stack restart db --timeout 90s",
    "skep stack stop; skep stack start db --timeout 90s",
    "skep stack kill db; skep stack up db --wait --timeout 90s",
    "skep stack up db --force-recreate --wait --timeout 90s",
    "skep stack down; skep stack up --wait --timeout 90s",
    "skep stack run --rm --wait-timeout 90s --entrypoint busybox db test -s /data/rows",
];

impl Life {
    pub(super) fn operate_stack(&mut self, step: Step, name: &str) {
        let commands = self.project(name) + COMMANDS[step.choices[1] % COMMANDS.len()];
        // A killed `run` would leave its pod behind.
        let outcome = if commands.contains("stack run") {
            self.run(&commands)
        } else {
            self.run_step(step, &commands)
        };
        if !self.expect_success(&outcome) {
            self.remove(name);
        }
    }

    /// Moves a tag under the stack, which only `up` may follow, and a rollback undoes. Ends on the image that all machines have.
    pub(super) fn update_image(&mut self, step: Step, name: &str) {
        let up = "skep stack up --wait --timeout 90s\n";
        let push = |number| build(name, number) + &format!("skep image push {name}\n");
        let runs = |number: u32| exec(name, &format!("[ $BUILD = {number} ]")) + "\n";
        let project = self.project(name);
        let commands: &[&str] = &[
            &project,
            &format!("sed -i \"s|$IMAGE|{name}|\" compose.yaml\n"),
            &push(1),
            up,
            &push(2),
            "skep stack restart db --timeout 90s\n",
            &runs(1),
            up,
            &runs(2),
            &format!("skep app rollback {name} -n {name}\n"),
            &runs(1),
            "cd ..\n",
            &project,
            up,
        ];
        if !self.expect_success(&self.run_step(step, &commands.concat())) {
            self.remove(name);
        }
    }

    fn project(&self, name: &str) -> String {
        let app = &self.apps[name];
        app.flavour.files(name, app.release)
    }
}
