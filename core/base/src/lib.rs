//! Shared primitives: virtual time, RNG, hashing, scenario lexing and the `Machine` trait.
//!
//! **Invariant:** results are identical across runs and platforms. They never depend on the host's
//! clock, entropy or floating-point library.
#![no_std]

extern crate alloc;

pub mod fixed;
pub mod form;
pub mod hash;
pub mod id;
pub mod journal;
pub mod layered;
pub mod machine;
pub mod nodes;
pub mod number;
pub mod patience;
pub mod rng;
pub mod shelf;
pub mod sketch;
pub mod spread;
pub mod text;
pub mod time;
pub mod told;
pub mod wide;

pub use form::Form;
pub use id::NodeId;
pub use nodes::{NodeTable, Role};
pub use patience::{Patience, Watch};
pub use rng::Rng;
pub use spread::Spread;
pub use time::{Span, Time};
