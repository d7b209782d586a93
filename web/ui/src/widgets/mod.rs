//! General-purpose UI controls.

pub mod button;
pub mod editor;
pub mod focus;
pub mod fold;
pub mod icon;
pub mod keys;
pub mod later;
pub mod live_region;
pub mod measure;
pub mod media;
pub mod menu;
pub mod notice;
pub mod scrubber;
pub mod seed;
pub mod split;
pub mod store;
pub mod tabs;
pub mod term;
pub mod theme;
