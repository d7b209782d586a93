//! Date and time functions and operators.

use super::Builtin;

pub(super) static BUILTINS: &[Builtin] = &[];
