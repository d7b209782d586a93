//! The course: Markdown documents with embedded scenarios, predictions and graded tasks.
//!
//! A *scenario* is the text that describes a simulation, and its `expect` lines are its
//! *expectations*. The course takes its numbers and grades from running scenarios, so that a lesson
//! can be tested against the simulator.
//!
//! - `document` parses a Markdown file into sections, each of which is shown as one page.
//! - A section of a lesson is told in *beats*: the run plays to a moment, stops, and a sentence or
//!   two explain it. `cue` parses the line that names the moment, and `narrator` finds it in the run.
//!   `sentence` divides its text.
//! - `figure` fills in *figures*, the placeholders in the prose for metrics of the section's run.
//! - `task` defines exercises. The learner gives a value to each of a task's *controls*, and
//!   these values form an *answer*.
//! - `grade` runs an answer and decides whether it meets the task's *goals*.
//! - `feedback` puts the measurement of a goal into a sentence for the learner.
//! - `interview` reads a section as a question with follow-ups and rubrics.
//! - `check` verifies for the author that a section agrees with its runs.
//!
//! `docs/course.md` describes the format for authors.

pub mod check;
pub mod cue;
pub mod diagram;
mod document;
mod feedback;
pub mod figure;
mod grade;
mod interview;
pub mod narrator;
mod sentence;
mod task;

pub use cue::View;
pub use document::{Beat, Block, Choice, Document, Meta, Prediction, Section, Switch, slug};
pub use grade::{GoalResult, SeedResult, Trial};
pub use interview::{Interview, InterviewRound, InterviewScore};
pub use sentence::sentences;
pub use task::{
    Action, ActionsControl, Answer, ClusterSize, Control, Design, DesignControl, EstimateControl,
    Goal, Input, Mark, MessageTarget, Micros, Move, NumbersControl, OptionsControl, PartOffer,
    PlacedMark, Program, ProgramStep, Resource, RunnableAnswer, ScheduleControl, Setting,
    SqlControl, Task, TaskKind, message_moments,
};
