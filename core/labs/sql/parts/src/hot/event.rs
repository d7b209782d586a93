//! The trace events and messages of the hot key parts.
//!
//! The parts record a `HotEvent` for each request that they count and each step of a switch, from
//! which the observer derives its metrics and verdicts. Their only messages between nodes are the
//! `Handshake` that precedes the first switch. `CounterRequest` extracts from a statement and its
//! reply what the events say about a counter.
//!
//! The parent module defines *hot* keys, *sub-keys*, the *side table* and a *switch*.

use super::detector::HotKey;
use super::statement::{Access, row_count};
use crate::shape::literal;
use crate::{Call, Payload};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::number::pluralize;
use shardlab_sql::{Reply, Value};

/// A request about one counter, as the application sent it.
#[derive(Clone, Debug)]
pub(super) struct CounterRequest {
    pub key: Value,
    pub column: String,
    /// The amount to add, or `None` for a read.
    pub increment: Option<i64>,
    /// The name of the session, if that belongs to the workload.
    pub session: Option<String>,
}

impl CounterRequest {
    /// `None` unless the statement is a point read or a point increment of `counter`.
    pub(super) fn of(access: &Access<'_>, counter: &str, call: &Call) -> Option<Self> {
        let increment = access.increment().filter(|increment| increment.column == counter);
        if increment.is_none() && !access.is_point_read() {
            return None;
        }
        let key = access.key.clone()?;
        let increment = increment.map(|increment| increment.amount);
        Some(Self { key, column: counter.into(), increment, session: call.workload_session() })
    }

    /// The number of rows that were incremented, or the value that was read.
    pub(super) fn answer(&self, reply: &Reply) -> Option<i64> {
        if self.increment.is_some() {
            return Some(row_count(reply));
        }
        let position = reply.columns.iter().position(|name| *name == self.column)?;
        whole_number(reply.rows.first()?.get(position)?)
    }
}

/// The value of a counter, whose column may have been changed to another numeric type.
pub(super) fn whole_number(value: &Value) -> Option<i64> {
    match value {
        Value::Integer(number) => Some(*number),
        Value::Numeric(number) => number.to_i64_exact(),
        Value::Real(number) => {
            Some(*number as i64).filter(|whole| Value::Integer(*whole) == *value)
        }
        Value::Float4(number) => whole_number(&Value::Real(f64::from(*number))),
        _ => None,
    }
}

/// A step of a hot key part, recorded for the observer.
#[derive(Debug)]
pub(super) enum HotEvent {
    /// The detector has counted a request for `key`, which is stored on `shard`.
    Counted { shard: usize, key: Value },
    /// The detector has not counted a statement, because it may have used any key or came from a
    /// worker.
    Uncounted,
    /// A detection window has ended with these hot keys, hottest first.
    WindowClosed(Vec<HotKey>),
    /// A key has newly become hot.
    Detected(HotKey),
    /// The switch of this key to the side table has begun.
    Switching(Value),
    /// The key now uses its sub-keys or copies.
    Switched(Value),
    /// A request about a counter has begun. Its ID returns in `Answered`.
    Requested { id: u64, request: CounterRequest },
    /// A request has ended with the value read or the number of rows updated, or `None` after an
    /// error or a read that found no whole number.
    Answered { id: u64, answer: Option<i64> },
    /// A statement has used the counter in a way that the checker cannot follow.
    Unchecked {
        /// The statement raced a schema change, and so used the counter without its sub-keys.
        missed_sub_keys: bool,
    },
    /// An increment has gone to a sub-key, or a read has been served from a copy.
    Redirected,
    /// A read has added up a row and its sub-keys.
    Merged,
}

impl Payload for HotEvent {
    fn kind(&self) -> &'static str {
        match self {
            Self::Counted { .. } => "key-counted",
            Self::Uncounted => "key-uncounted",
            Self::Unchecked { .. } => "counter-unchecked",
            Self::WindowClosed(_) => "detection-window",
            Self::Detected(_) => "hot-key-detected",
            Self::Switching(_) => "hot-key-switching",
            Self::Switched(_) => "hot-key-switched",
            Self::Requested { .. } => "counter-request",
            Self::Answered { .. } => "counter-result",
            Self::Redirected => "hot-key-redirect",
            Self::Merged => "merged-read",
        }
    }

    fn describe(&self) -> String {
        match self {
            Self::Counted { shard, key } => {
                format!("counts a request for key {} on s{shard}", literal(key))
            }
            Self::Uncounted => "cannot attribute a request to one key".into(),
            Self::Unchecked { .. } => "ends a counter request that cannot be checked".into(),
            Self::WindowClosed(hot) => {
                format!("ends a detection window with {}", pluralize(hot.len(), "hot key"))
            }
            Self::Detected(hot) => format!("detects hot {}", hot.describe()),
            Self::Switching(key) => format!("prepares to spread key {}", literal(key)),
            Self::Switched(key) => format!("now spreads key {} over the shards", literal(key)),
            Self::Requested { request, .. } => {
                let verb = if request.increment.is_some() { "increments" } else { "reads" };
                format!("{verb} {} of key {}", request.column, literal(&request.key))
            }
            Self::Answered { answer: Some(value), .. } => {
                format!("ends a counter request with result {value}")
            }
            Self::Answered { answer: None, .. } => "ends a counter request without a result".into(),
            Self::Redirected => "has served a hot key from the side table".into(),
            Self::Merged => "has added up sub-keys for a read".into(),
        }
    }
}

/// The exchange by which `clients` learns that the other application nodes use the side table. No
/// key switches before that, because a node that ignored the table would miss sub-keys or leave
/// copies stale.
#[derive(Debug)]
pub(super) enum Handshake {
    /// Sent by the node `clients` until the receiver is ready.
    Ask,
    /// The node knows the side table, and its writes that bypassed that table have ended.
    Ready,
}

impl Payload for Handshake {
    fn kind(&self) -> &'static str {
        "hot-key-handshake"
    }

    fn describe(&self) -> String {
        match self {
            Self::Ask => "request to use the side table".into(),
            Self::Ready => "side table in use".into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_float_is_a_whole_number() {
        assert_eq!(whole_number(&Value::Float4(1e7)), Some(10_000_000));
        assert_eq!(whole_number(&Value::Real(1.5)), None);
    }
}
