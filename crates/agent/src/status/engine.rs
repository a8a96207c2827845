//! The node's `status.engine`: how it starts containers, and what it would gain by a change to its machine.

use skep_api::NodeEngine;

use super::handles::Handles;
use crate::engine::crun::{CRUN, CrunState};

const WITHOUT_GROUPS: &str = "Docker 24 or newer would save about 4 MiB for each container";
const WITHOUT_CRUN: &str =
    "crun would start containers faster: install it, and run `skep install` with --crun";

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
    match handles.crun.state() {
        CrunState::Unwanted | CrunState::Unprobed => {}
        CrunState::InUse => CRUN.clone_into(&mut engine.runtime),
        CrunState::Unregistered => engine.hints.push(WITHOUT_CRUN.to_owned()),
        CrunState::Failed(why) => {
            let cause = why.rsplit("OCI runtime create failed: ").next().unwrap_or(&why);
            engine.hints.push(format!(
                "crun fails its probe, until that is mended and skep restarts: {cause:.300}"
            ));
        }
    }
    Some(engine)
}
