//! The engine's part in persistent volumes: it pauses containers, and has neither volumes nor files of images.

use std::path::Path;

use async_trait::async_trait;
use skep_agent_runtime::{EngineStorage, EngineVolume, RunState, RuntimeError, VolumeLocation};

use crate::engine::FakeRuntime;

impl FakeRuntime {
    /// Lets the engine pause containers, after it has failed at that so often.
    pub fn allow_pauses_after(&self, failures: u32) {
        self.lock().pauses.get_or_insert_default().failures = failures;
    }
}

#[async_trait]
impl EngineStorage for FakeRuntime {
    async fn create_volume(&self, _: &EngineVolume) -> Result<(), RuntimeError> {
        Err(refusal("the fake engine has no volumes"))
    }

    async fn is_volume_busy(&self, _: &str) -> Result<bool, RuntimeError> {
        Ok(false)
    }

    async fn has_volume(&self, _: &str) -> Result<bool, RuntimeError> {
        Ok(false)
    }

    async fn locate_volume(&self, _: &str) -> Result<Option<VolumeLocation>, RuntimeError> {
        Ok(None)
    }

    async fn remove_volume(&self, _: &EngineVolume) -> Result<(), RuntimeError> {
        Ok(())
    }

    async fn copy_from_image(&self, _: &str, _: &str, _: &Path) -> Result<(), RuntimeError> {
        Ok(())
    }

    async fn read_from_image(&self, _: &str, paths: &[&str]) -> Result<Vec<String>, RuntimeError> {
        Ok(vec![String::new(); paths.len()])
    }

    async fn unpack_image(&self, _: &str, _: &Path) -> Result<(), RuntimeError> {
        Ok(())
    }

    async fn pause(&self, id: &str) -> Result<(), RuntimeError> {
        let mut state = self.lock();
        if !matches!(state.container(id)?.state, RunState::Running { .. }) {
            return Err(refusal("the container is not running"));
        }
        let pauses = state.pauses.get_or_insert_default();
        if pauses.failures > 0 {
            pauses.failures -= 1;
            return Err(refusal("unable to freeze"));
        }
        let is_new = pauses.paused.insert(id.to_owned());
        is_new
            .then_some(())
            .ok_or_else(|| refusal("the container is already paused"))
    }

    async fn resume(&self, id: &str) -> Result<(), RuntimeError> {
        let was_paused = self.lock().pauses.get_or_insert_default().paused.remove(id);
        was_paused
            .then_some(())
            .ok_or_else(|| refusal("the container is not paused"))
    }

    fn is_paused(&self, id: &str) -> bool {
        self.lock()
            .pauses
            .as_ref()
            .is_some_and(|pauses| pauses.paused.contains(id))
    }
}

fn refusal(words: &str) -> RuntimeError {
    RuntimeError::Engine(words.to_owned())
}
