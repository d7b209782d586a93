//! Leptos components and playback state shared by the application and the views of each lab.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod cluster;
pub mod executor;
pub mod export;
pub mod lab;
pub mod paint;
pub mod picture;
pub mod player;
pub mod shell;
pub mod url;
pub mod views;
pub mod widgets;
