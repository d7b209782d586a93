//! The stream of calls and transactions that the proxy observes.

use std::sync::Arc;

/// Something that happened in one session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    Call(Call),
    /// The calls since the previous `TransactionEnd` form one transaction, which has at least one
    /// call. Commits and rollbacks are not told apart, because test suites roll back the work that
    /// they test.
    TransactionEnd,
    Unanalyzed(UnanalyzedReason),
    /// The server refused a statement, for example for its syntax, for a malformed literal or
    /// parameter, or because its transaction had already failed. The statement is counted, but is
    /// not a call.
    Rejected,
}

/// One execution of a query or a write on the application's tables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The number of the transaction within its session, from 0.
    pub transaction: u64,
    pub template: String,
    /// The real values as SQL literals; the first is `$1`. A sink that stores or shows them must
    /// apply a `ValuePolicy` first.
    pub arguments: Vec<String>,
}

/// The reason why a statement was forwarded without being recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnanalyzedReason {
    Copy,
    /// A DO block or a call through the fast-path interface.
    Procedural,
    /// REFRESH MATERIALIZED VIEW, which runs a query that only the server has.
    ViewRefresh,
    /// The statement or its values exceed one of the limits that bound the memory of the proxy and
    /// the length of a recorded line.
    TooLarge,
    /// The end of a transaction that was too long to hold back, and has been recorded in parts.
    SplitTransaction,
    /// The text is not UTF-8, or its tokens or statements cannot be delimited reliably.
    Unreadable,
    /// The statement's error does not show whether the server has accepted its text and run it.
    AmbiguousError,
    UnknownPreparedStatement,
    /// The tracker could no longer match the server's responses to requests.
    LostTrack,
}

impl UnanalyzedReason {
    /// A phrase for the user.
    #[must_use]
    pub fn description(self) -> &'static str {
        match self {
            Self::Copy => "COPY",
            Self::Procedural => "DO block or fast-path function call",
            Self::ViewRefresh => "REFRESH MATERIALIZED VIEW",
            Self::TooLarge => "too large",
            Self::SplitTransaction => "end of a long transaction that --savepoints has split",
            Self::Unreadable => "unknown encoding or syntax",
            Self::AmbiguousError => "error that does not show whether the statement ran",
            Self::UnknownPreparedStatement => "unknown prepared statement",
            Self::LostTrack => "unexpected sequence of messages",
        }
    }
}

/// A consumer of the events of all sessions.
pub trait Sink: Send + Sync {
    /// Receives the events of each session in order. Different sessions call this concurrently. The
    /// client gets the response that caused an event only after this has returned.
    fn consume(&self, session: u64, event: Event);
}

/// Several sinks, each of which receives every event.
impl Sink for Vec<Arc<dyn Sink>> {
    fn consume(&self, session: u64, event: Event) {
        let Some((last, others)) = self.split_last() else { return };
        for sink in others {
            sink.consume(session, event.clone());
        }
        last.consume(session, event);
    }
}
