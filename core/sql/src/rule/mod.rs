//! Rule-based rewrites of logical plans.

mod factor;
mod fold;
mod push;
mod transitive;

pub use fold::{fold, plain};
pub use push::{has_query, push};
