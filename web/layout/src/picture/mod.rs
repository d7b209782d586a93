//! The cluster picture: clients and services in front, and zones of machines with shard replicas.
//!
//! ```text
//!       [client]   [gateway]            front nodes
//!
//!    +- n1 ------+  +- n2 ------+
//!    | [s1] [s2] |  | [s1] [s2] |       machines, with a tile for each replica
//!    +-----------+  +-----------+
//! ```
//!
//! A *front node* is a client, or a service that stores no shards. A *machine* is a storage node,
//! and a *tile* is the box of one shard replica on it. A *zone* holds the machines that share a
//! region and rack.
//!
//! A lab describes its cluster as a `ClusterModel`. `Scene` places the model on a `Grid`, and
//! `route` connects the nodes.

pub mod grid;
pub mod model;
pub mod route;
pub mod scene;

/// A generous estimate of the width of a character in a label, in pixels.
pub const CHAR_WIDTH: f64 = 6.4;
