//! `shardlab record`: a proxy in front of a real PostgreSQL server, which records an application's
//! statements for the advisor, or checks them against a design. `docs/design/recording.md` gives
//! the reasons for its own design.
//!
//! The proxy copies bytes between each client and the server, and only watches them. Whatever it
//! fails to understand therefore costs a line of the recording, and never affects the application.
//!
//! - `proxy` accepts clients and copies their bytes. `upstream` connects to the server, with TLS if
//!   the user wants it.
//! - `tracker` turns the bytes of one connection into `Event`s. It performs no I/O.
//! - A `Sink` consumes the events of all connections. `recording` is the sink that writes a file,
//!   after `privacy` has replaced the values, with the help of `secrets`. `check` is the sink that
//!   routes the calls under a design.
//! - `command` connects these parts as its `arguments` say, and prints the `summary` at exit.
//!   `child` runs the user's tests in the meantime, in the `environment` that directs them here.
//!
//! The crate `shardlab_advisor` defines *template* and *call*. These terms are local:
//!
//! - The *upstream* is the user's PostgreSQL server.
//! - A *session* is one client's connection, identified by a number.
//! - A *block* is a transaction that the client has opened with BEGIN.
//! - A statement is *unanalyzed* if it may have used the application's tables, but the proxy cannot
//!   tell how.
//! - A *finding* is one entry of the check's report: the calls of one template, or the transactions
//!   with the same templates, in one category such as `scatter`.

mod arguments;
mod check;
mod child;
mod command;
mod environment;
mod event;
mod privacy;
mod proxy;
mod recording;
mod secrets;
mod summary;
mod tracker;
mod upstream;

pub use arguments::RecordArgs;
pub use check::{AcceptedFindings, DesignCheck, Policy, Verdict};
pub use command::{RecordError, RecordOutcome, record};
pub use event::{Call, Event, Sink, UnanalyzedReason};
pub use privacy::ValuePolicy;
pub use proxy::Proxy;
pub use recording::Recording;
pub use summary::Summary;
pub use tracker::{Tracker, TransactionMode};
pub use upstream::{Upstream, UpstreamError};

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex even if another thread has panicked, which must not affect other connections.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
