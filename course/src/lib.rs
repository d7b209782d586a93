//! The course: Markdown documents with embedded scenarios, predictions and graded tasks.
//!
//! A *scenario* is the text that describes a simulation, and its `expect` lines are its
//! *expectations*. The course takes its numbers and grades from running scenarios, so that a lesson
//! can be tested against the simulator.
//!
//! - `document` parses a Markdown file into sections, each of which is shown as one page.
//! - `figure` fills in *figures*, the placeholders in the prose for metrics of the section's run.
//! - `task` defines exercises. The learner picks one *setting* for each of a task's *controls*, and
//!   these choices form an *answer*.
//! - `grade` runs an answer and decides whether it meets the task's *goals*.
//! - `check` verifies for the author that a section agrees with its runs.
//!
//! `docs/course.md` describes the format for authors.

pub mod check;
mod document;
pub mod figure;
mod grade;
mod task;

pub use document::{Block, Choice, Document, Meta, Prediction, Section, Switch, slug};
pub use grade::{GoalResult, SeedResult};
pub use task::{Answer, Control, Goal, Setting, Task, TaskKind};
