//! Views: a fact of the session, laid out by pure geometry, drawn as marks.
//!
//! A view never computes protocol truth. Every mark says by shape or word what its color says.

pub mod action;
pub mod badge;
pub mod chart;
pub mod event;
pub mod form;
pub mod gauge;
pub mod matrix;
pub mod row;
pub mod sort;
pub mod word;
