//! Releases resources on drop, and on SIGINT, SIGTERM and SIGHUP.
//!
//! A signal ends a process without running its destructors, which would leave servers running and
//! databases behind. Each resource therefore registers its release in a global list. A signal only
//! sets a flag, and a background thread that polls the flag runs the list in reverse and exits. The
//! thread is needed because the owner of a resource may be blocked on a server.
//!
//! **Invariant:** resources are acquired and released under one lock, which the signal thread keeps
//! until the process exits. No resource can therefore be missed or left half released.

use crate::Result;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

const SIGNAL_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A shell reports a process that a signal ended as this number plus the signal's.
const SIGNAL_EXIT_BASE: i32 = 128;

/// In order of acquisition; `None` once released.
type Actions = Vec<Option<Box<dyn FnOnce() + Send>>>;

static ACTIONS: Mutex<Actions> = Mutex::new(Vec::new());
/// Zero until a signal arrives.
static SIGNAL: LazyLock<Arc<AtomicUsize>> = LazyLock::new(watch_signals);

/// Runs an action exactly once: on drop, or before a signal ends the process.
#[derive(Debug)]
pub struct Cleanup {
    /// The position of the action in `ACTIONS`.
    slot: usize,
}

/// A resource, and the guard that releases it.
#[derive(Debug)]
pub struct Acquired<T> {
    pub resource: T,
    pub cleanup: Cleanup,
}

impl Cleanup {
    /// Acquires a resource and arranges its release. Neither closure may use another `Cleanup`.
    pub fn acquire<T: Clone + Send + 'static>(
        acquire: impl FnOnce() -> Result<T>,
        release: impl FnOnce(T) + Send + 'static,
    ) -> Result<Acquired<T>> {
        let mut actions = lock_or_exit();
        let resource = acquire()?;
        let handle = resource.clone();
        actions.push(Some(Box::new(|| release(handle))));
        Ok(Acquired { resource, cleanup: Self { slot: actions.len() - 1 } })
    }

    /// Makes a signal's cleanup wait for `work`, which must be short and use no `Cleanup`.
    pub fn postpone<T>(work: impl FnOnce() -> T) -> T {
        let _actions = lock_or_exit();
        work()
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        let mut actions = lock_or_exit();
        if let Some(release) = actions[self.slot].take() {
            release();
        }
    }
}

/// Locks the actions. If a signal has arrived, releases everything instead, and exits with the
/// status that a shell would report.
fn lock_or_exit() -> MutexGuard<'static, Actions> {
    let mut actions = ACTIONS.lock().unwrap_or_else(PoisonError::into_inner);
    let signal = SIGNAL.load(Ordering::SeqCst);
    if signal != 0 {
        actions.drain(..).rev().flatten().for_each(|release| release());
        std::process::exit(SIGNAL_EXIT_BASE + signal as i32);
    }
    actions
}

fn watch_signals() -> Arc<AtomicUsize> {
    let received = Arc::default();
    for signal in [SIGINT, SIGTERM, SIGHUP] {
        signal_hook::flag::register_usize(signal, Arc::clone(&received), signal as usize)
            .expect("termination signals can be caught");
    }
    thread::spawn(|| {
        loop {
            thread::sleep(SIGNAL_POLL_INTERVAL);
            drop(lock_or_exit());
        }
    });
    received
}
