//! The cluster picture: clients and services in front, and zones of machines with shard replicas.
//!
//! A lab describes its cluster as a `ClusterModel`. `Scene` places the model on a `Grid`, and
//! `route` connects the nodes.

pub mod grid;
pub mod model;
pub mod route;
pub mod scene;

/// A generous estimate of the width of a character in a label, in pixels.
pub const CHAR_WIDTH: f64 = 6.4;
