//! Building blocks for leaderless replication after Dynamo (DeCandia et al., 2007).
//!
//! Each key has N replicas; a write waits for W and a read for R. If R + W > N, every read contacts
//! a replica that acknowledged the write. A sloppy quorum gives up this guarantee, because other
//! nodes may stand in for unreachable replicas. Writes are not ordered up front, so replicas
//! diverge and must be reconciled.
//!
//! - `version`: causality and siblings, with dotted version vectors.
//! - `level`: consistency levels.
//! - `tracker`: quorum responses and read repair.
//! - `merkle`: anti-entropy.
//! - `preference`: replica placement and sloppy quorums.
//! - `hint`: hinted handoff.
//!
//! Messaging, tombstones and their grace period are in `node`.
//!
//! Invariant: no I/O, clock or RNG. Callers pass in the time.
//!
//! # Example
//!
//! Concurrent writes remain siblings until a write that has seen both supersedes them:
//!
//! ```
//! use shardlab_lab_quorum::system::replication::{Actor, Siblings, VersionVector};
//!
//! let mut cart = Siblings::default();
//! cart.write(&VersionVector::default(), Actor(1), "milk");
//! cart.write(&VersionVector::default(), Actor(2), "eggs");
//! assert_eq!(cart.values().len(), 2);
//!
//! let context = cart.context().clone();
//! cart.write(&context, Actor(1), "milk, eggs");
//! assert_eq!(cart.values().len(), 1);
//! ```

pub mod hint;
pub mod level;
pub mod merkle;
pub mod preference;
pub mod tracker;
pub mod version;

pub use hint::{Hint, HintStore};
pub use level::{ConsistencyLevel, DefaultLevels};
pub use merkle::MerkleTree;
pub use preference::{NodeLocation, PreferenceList};
pub use tracker::{QuorumStatus, QuorumTracker};
pub use version::{Actor, Dot, Sibling, Siblings, VersionVector};
