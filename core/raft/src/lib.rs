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
//! Extensions: pre-vote, check-quorum, pipelined appends with flow control, chunked snapshots,
//! joint consensus, learners, leadership transfer, ReadIndex and leases. New voters catch up as
//! learners first (`reconfigure`).
//!
//! **Durability.** Votes and acknowledgements are emitted after the write they depend on, and the
//! runtime holds them until it is durable. A leader replicates before its own write completes, and
//! counts itself only after `Timer::Stored`, which reports that the write is durable.
//!
//! **Clocks.** Only leases depend on clocks: drift must stay within the margin described at
//! `Config::validate`.
//!
//! **Data loss.** Beyond the paper, a node that loses its vote or acknowledged entries takes a new
//! replica id and rejoins through two membership changes (`readmit`).
//!
//! Not implemented: proposal forwarding (clients are redirected), concurrent membership changes,
//! and repair of single corrupt entries (recovery truncates the log there).
//!
//! Invariant: nodes do no I/O and take time and randomness only from the context, so equal inputs
//! produce equal effects.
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

pub use app::{App, Replica};
pub use bug::Bug;
pub use config::Config;
pub use disk::{Durable, HardState, Write};
pub use entry::{Entry, EntryData, Payload, Snapshot};
pub use entry_id::{EntryId, Index, Term};
pub use log::Log;
pub use membership::{Membership, ReplicaId};
pub use message::{Body, Message, RaftError, RaftEvent, Timer};
pub use node::{Node, Role};

#[cfg(test)]
pub(crate) mod tests;
