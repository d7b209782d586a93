//! CSS media queries as signals, for behavior that a style sheet cannot control.

pub use leptos_use_media_query::use_media_query;

/// Matches when the user has asked the system to minimize animation.
pub const REDUCED_MOTION: &str = "(prefers-reduced-motion: reduce)";
