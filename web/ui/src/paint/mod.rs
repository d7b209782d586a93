//! Canvas rendering for content too fast or too dense for interactive SVG.

pub mod trails;
