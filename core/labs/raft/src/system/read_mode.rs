//! The ways in which a read can be served (Ongaro's dissertation, 2014, section 6.4).
//!
//! A replica's store may be out of date, even on a leader that has been replaced without knowing
//! it. Each mode trades some latency or availability for a guarantee against that. A scenario sets
//! a default with `reads index`, and overrides it for one read with `get x by lease`.
//! [`crate::system::replica`] implements the modes and lists their guarantees.

use serde::{Deserialize, Serialize};
use shardlab_base::Duration;
use shardlab_base::hash::tagged;

/// Who may serve a read, and what that replica must check first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadMode {
    /// The read is committed through the log like a write.
    Log,
    /// ReadIndex: the leader confirms its leadership with a quorum.
    #[default]
    Index,
    /// The leader serves the read locally while it has a valid lease, and otherwise by ReadIndex.
    Lease,
    /// Any replica serves the read after obtaining a read index from the leader.
    Follower,
    /// Bounded staleness: served by any replica confirmed as up to date at most this long ago.
    Within(Duration),
    /// Read-your-writes: any replica that has applied the client's last write.
    Session,
    /// Monotonic reads: any replica that has applied everything the client has seen.
    Monotonic,
    /// Any replica, with unbounded staleness.
    Local,
}

// Assigns each variant a stable tag for the trace hash.
tagged!(ReadMode {
    0 Log,
    1 Index,
    2 Lease,
    3 Follower,
    4 Within(payload),
    5 Session,
    6 Monotonic,
    7 Local,
});

impl ReadMode {
    #[must_use]
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Index => "index",
            Self::Lease => "lease",
            Self::Follower => "follower",
            Self::Within(_) => "within",
            Self::Session => "session",
            Self::Monotonic => "monotonic",
            Self::Local => "local",
        }
    }

    /// Returns `None` for `within`, which takes a duration argument.
    #[must_use]
    pub fn from_keyword(keyword: &str) -> Option<Self> {
        let modes = [
            Self::Log,
            Self::Index,
            Self::Lease,
            Self::Follower,
            Self::Session,
            Self::Monotonic,
            Self::Local,
        ];
        modes.into_iter().find(|mode| mode.keyword() == keyword)
    }

    /// Whether a follower must redirect a read in this mode.
    #[must_use]
    pub fn needs_leader(self) -> bool {
        matches!(self, Self::Log | Self::Index | Self::Lease)
    }
}
