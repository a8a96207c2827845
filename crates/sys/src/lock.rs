//! Locks without poisoning. A panic ends a daemon, so no other thread can find a lock poisoned; in a test, the first panic is
//! the one to read.

use std::sync::{Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// A mutex that ignores poisoning.
pub trait Locked<T: ?Sized> {
    /// Blocks until the mutex is free.
    fn locked(&self) -> MutexGuard<'_, T>;
}

/// A reader-writer lock that ignores poisoning.
pub trait RwLocked<T: ?Sized> {
    /// Blocks until there is no writer.
    fn read_locked(&self) -> RwLockReadGuard<'_, T>;

    /// Blocks until there is no reader or writer.
    fn write_locked(&self) -> RwLockWriteGuard<'_, T>;
}

impl<T: ?Sized> Locked<T> for Mutex<T> {
    fn locked(&self) -> MutexGuard<'_, T> {
        self.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T: ?Sized> RwLocked<T> for RwLock<T> {
    fn read_locked(&self) -> RwLockReadGuard<'_, T> {
        self.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write_locked(&self) -> RwLockWriteGuard<'_, T> {
        self.write().unwrap_or_else(PoisonError::into_inner)
    }
}
