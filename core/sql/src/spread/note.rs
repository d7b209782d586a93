//! A plan as a text: one line for each thing that is done, with what it stands on below it.

use super::JoinStrategy;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// A line of a plan, with those below it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    /// What is done.
    pub text: String,
    /// What it stands on.
    pub below: Vec<Self>,
    /// The stage in which shards are asked for these rows, if they are.
    pub stage: Option<usize>,
    /// How many rows the planner expects of that stage.
    pub estimate: u64,
    /// It is a way that was not taken, and this would force it.
    pub rejected: Option<JoinStrategy>,
}

impl Note {
    /// The lines, those below others set in.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        self.write(0, &mut lines);
        lines
    }

    fn write(&self, depth: usize, lines: &mut Vec<String>) {
        let deeper = if self.text.is_empty() { depth } else { depth + 1 };
        if !self.text.is_empty() {
            lines.push(format!("{}{}", "  ".repeat(depth.min(40)), self.text));
        }
        self.below.iter().for_each(|it| it.write(deeper, lines));
    }
}
