//! The cluster picture: a matrix whose columns are machines and whose rows are shards.
//!
//! ```text
//!           (clients)==[gateway]          front nodes
//!                      /      \           ribbons
//!             | n1       | n2       |     headers
//!    Shard 0  | leader   | follower |     a row, with a card for each replica
//!    Shard 1  | follower | leader   |
//! ```
//!
//! A *front node* is a client, or a service that stores no shards. A *machine* is a storage node,
//! and a *card* is the box of one shard replica on it. In a large cluster, cards shrink to *cells*
//! without text. A *zone* holds the machines that share a region and rack. A *ribbon* is a line
//! whose width follows a request rate.
//!
//! A lab describes its cluster as a `ClusterModel`, and `Scene` turns that into shapes.

mod card;
pub mod columns;
mod front;
mod grid;
mod headline;
mod machine;
pub mod model;
mod ribbon;
pub mod route;
mod row;
pub mod scene;
pub mod shape;
#[cfg(test)]
mod tests;

pub use front::client_pill;
pub use machine::machine_card;

/// An estimate of the width of a character in a label, in pixels.
pub const CHAR_WIDTH: f64 = 6.3;
/// Room around the picture for selection outlines and partition fences.
const MARGIN: f64 = 4.0;
const LINE_HEIGHT: f64 = 16.0;
