//! The advisor's inputs, designs and reports, as plain data.
//!
//! Names are unquoted and case-sensitive. A *share* is a fraction from 0 to 1.
#![no_std]

extern crate alloc;

mod commands;
mod design;
mod input;
mod report;

pub use commands::COMMANDS;
pub use design::*;
pub use input::*;
pub use report::*;
