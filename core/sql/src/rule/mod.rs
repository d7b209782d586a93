//! Rules that make a plan better without changing what it asks for, one a file.

mod factor;
mod fold;
mod push;
mod transitive;

pub use fold::{fold, plain};
pub use push::{has_query, push};
