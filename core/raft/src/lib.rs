//! The Raft consensus algorithm.
//!
//! Comments cite "the paper", Ongaro and Ousterhout, *In Search of an Understandable Consensus
//! Algorithm* (2014), and "the dissertation", Ongaro, *Consensus: Bridging Theory and Practice*
//! (2014).
//!
//! Each term has at most one leader, because it needs a majority and each node votes once per term.
//! An entry of the leader's term is committed once a majority stores it. Every later leader has
//! that entry, because nodes vote only for logs at least as up to date as their own.
//!
//! This crate adds pre-vote, check-quorum, pipelined appends with flow control, chunked snapshots,
//! joint consensus, learners, leadership transfer, ReadIndex and leases. It does not forward
//! proposals (clients are redirected), make concurrent membership changes, or repair single corrupt
//! entries (recovery truncates the log there).
//!
//! **Durability.** Votes and acknowledgements are emitted after the write they depend on, and the
//! runtime holds them until it is durable. A leader replicates before its own write completes, and
//! counts itself only after `Timer::Stored`, which reports that the write is durable.
//!
//! **Clocks.** Only leases depend on clocks: drift must stay within the margin described at
//! `Config::validate`.
//!
//! **Invariant:** nodes do no I/O and take time and randomness only from the context, so equal
//! inputs produce equal effects.
//!
//! # Terms
//!
//! - A *group* is a set of nodes that share a log, and a [`Node`] is one member's Raft state
//!   machine. A *step* is its handling of one input. An entry is written `7@2` for index 7 and term
//!   2.
//! - The *membership* is what the paper calls the configuration. It lists *voters*, and *learners*,
//!   which receive the log but do not count toward a quorum. During *joint consensus*, a quorum
//!   needs majorities of both the *incoming* (new) and the *outgoing* (old) voters.
//! - The *hard state* is the term and the vote, which must survive a crash.
//! - A *replica id* identifies one lifetime of a node's data. A node that loses its vote or
//!   acknowledged entries takes a new id, and counts toward quorums again only after the leader has
//!   *readmitted* it under that id. This goes beyond the paper; see `readmit.rs`.
//! - A *heartbeat round* is one numbered broadcast of heartbeats. A quorum of replies to it proves
//!   that the sender still led when it began. Round 0 is special: it only announces the commit
//!   index and gets no reply.
//! - A node's *safe time* is a time on the leader's clock as of which the node has every committed
//!   entry. It bounds the staleness of a read from that node.
//! - A *planted bug* is a deliberate error that a scenario can enable, to show that the checkers
//!   detect it. Every test of `has_bug` belongs to one; see [`Bug`].
//! - The *trace* records the events of a simulated run. The macro `tagged!` implements `Hash` with
//!   fixed variant tags, so that the hash of a trace stays stable.
//!
//! # Example
//!
//! Adding a voter through joint consensus:
//!
//! ```
//! use shardlab_base::NodeId;
//! use shardlab_raft::membership::{Membership, MembershipChange};
//!
//! let initial = Membership::from_voters([0, 1, 2].map(NodeId));
//! let auto_leave = false;
//! let changes = [MembershipChange::MakeVoter(NodeId(3))];
//! let joint = initial.enter_joint(&changes, auto_leave).unwrap();
//! assert!(joint.is_joint());
//! assert!(joint.leave_joint().unwrap().is_voter(NodeId(3)));
//! ```
#![no_std]

extern crate alloc;

pub mod app;
pub mod bug;
pub mod config;
pub mod disk;
pub mod display;
mod election;
pub mod entry;
pub mod entry_id;
mod follower;
pub mod host;
pub mod invariants;
mod leader;
pub mod log;
pub mod machine;
pub mod membership;
pub mod message;
mod message_kind;
pub mod node;
pub mod primary_backup;
pub mod progress;
pub mod quorum;
mod read;
mod readmit;
mod reconfigure;
mod snapshot;
pub mod timing;
mod transfer;

pub use app::{App, AppliedEntry, DEFAULT_MAX_LOG_AGE, Replica};
pub use bug::Bug;
pub use config::{Config, ElectionTimeout};
pub use disk::{Durable, HardState, Write};
pub use entry::{Entry, EntryData, Payload, Snapshot};
pub use entry_id::{EntryId, Index, Term};
pub use log::{IndexedEntry, Log};
pub use membership::{Membership, ReplicaId};
pub use message::{Body, Message, RaftError, RaftEvent, Timer};
pub use node::{Node, Role, VoteResponse};
pub use read::CompletedRead;

#[cfg(test)]
pub(crate) mod tests;
