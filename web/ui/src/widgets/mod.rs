//! General-purpose UI controls.
//!
//! `term` shows a glossary term with a tooltip, `seed` picks a new random seed, `measure` tracks
//! element sizes, `media` wraps media queries, and `deferred` postpones rendering.

pub mod button;
pub mod code_editor;
pub mod collapsible;
pub mod deferred;
pub mod editor;
pub mod focus;
pub mod icon;
pub mod info;
pub mod keyboard;
pub mod live_region;
pub mod measure;
pub mod media;
pub mod menu;
pub mod notice;
pub mod preferences;
pub mod scrubber;
pub mod seed;
pub mod splitter;
pub mod tabs;
pub mod term;
pub mod theme;
pub mod transient_list;
