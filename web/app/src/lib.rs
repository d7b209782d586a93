//! Pages and routing. Labs are supplied by the caller, so this crate depends on none of them.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod app;
pub mod lab;
pub mod pages;
pub mod panels;

pub use app::App;
