//! The node's `status.engine`: how it starts containers, and what it would gain by a change to its machine.

use std::path::Path;

use skep_api::NodeEngine;

use super::handles::Handles;
use crate::engine::crun::{CRUN, CrunState, is_installed};

const WITHOUT_GROUPS: &str = "Docker 24 or newer would save about 4 MiB for each container";
const CRUN_MISSING: &str =
    "crun would start containers faster: install it, run `skep install --crun`, and restart skep";
const CRUN_UNREGISTERED: &str = "crun is installed, but was not registered with Docker when skep connected: \
                                 run `skep install --crun`, and restart skep";
const CRUN_UNPROBED: &str = "crun is registered, and is probed before the next container starts";
const CRUN_REFUSES: &str = "crun has refused pods, which fell back to runc; their event RetryingWithRunc says why: \
                            upgrade crun, or give them a RuntimeClass with `handler: runc`";

/// `None` until the engine has answered.
pub(super) fn describe(handles: &Handles) -> Option<NodeEngine> {
    let info = Some(handles.health.engine()).filter(|info| !info.default_runtime.is_empty())?;
    let mut engine = NodeEngine {
        runtime: info.default_runtime.clone(),
        shares_shims: handles.config.shares_shims && info.shim_version.is_some(),
        hints: Vec::new(),
    };
    if handles.config.shares_shims && !engine.shares_shims {
        engine.hints.push(WITHOUT_GROUPS.to_owned());
    }
    let has_refused = handles.crun.has_refused_pods(&handles.roster);
    add_crun(
        &mut engine,
        &handles.crun.state(),
        has_refused,
        &handles.config.system_root,
    );
    Some(engine)
}

fn add_crun(engine: &mut NodeEngine, state: &CrunState, has_refused: bool, root: &Path) {
    match state {
        CrunState::Unwanted => {}
        CrunState::Unregistered if is_installed(root) => engine.hints.push(CRUN_UNREGISTERED.to_owned()),
        CrunState::Unregistered => engine.hints.push(CRUN_MISSING.to_owned()),
        // Each refusal repeats the probe, which must not change the node's status twice.
        CrunState::InUse | CrunState::Unprobed if has_refused => {
            engine.runtime = format!("{CRUN} or {}", engine.runtime);
            engine.hints.push(CRUN_REFUSES.to_owned());
        }
        CrunState::Unprobed => engine.hints.push(CRUN_UNPROBED.to_owned()),
        CrunState::InUse => CRUN.clone_into(&mut engine.runtime),
        CrunState::Failed(why) => {
            let cause = why.rsplit("OCI runtime create failed: ").next().unwrap_or(why);
            engine.hints.push(format!(
                "crun fails its probe, until that is mended and skep restarts: {cause:.300}"
            ));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_a_machine_without_crun_is_told_to_install_it() {
        let root = tempfile::tempdir().unwrap();
        let hints = |state: CrunState| {
            let mut engine = NodeEngine::default();
            add_crun(&mut engine, &state, false, root.path());
            engine.hints
        };
        assert_eq!(hints(CrunState::Unregistered), [CRUN_MISSING]);
        assert_eq!(hints(CrunState::Unprobed), [CRUN_UNPROBED]);
        fs::create_dir_all(root.path().join("usr/bin")).unwrap();
        fs::write(root.path().join("usr/bin/crun"), "").unwrap();
        assert_eq!(hints(CrunState::Unregistered), [CRUN_UNREGISTERED]);
        assert!(hints(CrunState::InUse).is_empty());
    }
}
