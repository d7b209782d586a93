//! Rule-based rewrites of logical plans.

mod common_conjuncts;
mod constant_folding;
mod constant_propagation;
mod push_down_filter;

pub use constant_folding::{compile_scalar, fold_constants};
pub use push_down_filter::{has_subquery, push_down_filters};
