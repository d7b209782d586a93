//! Pages and routing. Labs are supplied by the caller, so this crate depends on none of them.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod app;
pub mod lab;
pub mod pages;
pub mod panels;
mod saved;

pub use app::App;

/// Converts the first letter to uppercase.
fn capitalize(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// Formats a diagnostic, which is lowercase and has no full stop, as a sentence.
fn format_as_sentence(message: &str) -> String {
    format!("{}.", capitalize(message.trim_end_matches('.')))
}
