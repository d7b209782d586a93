//! The logic of the settings form, which is read from scenario text and edits it in place.
//!
//! The form has no state of its own. Each *section* stands for one statement, and each *control*
//! for a few of its tokens. For example, `raft 3 nodes` is shown as a "Raft group" section whose
//! "Nodes" control has the value 3. Choosing 5 rewrites the statement to `raft 5 nodes`. An edit
//! leaves other text unchanged, and is rejected if it adds an error.
//!
//! An *option* is one comma-separated item of a statement, such as `3 nodes`. A *splice* replaces
//! one byte range of the text.
//!
//! `statement` splits the text into statements and applies splices. `controls` lists the controls
//! of each kind of statement, and `field` finds their values among the tokens. On top of these,
//! `form` reads the sections and `edit` applies a change, using `clusters` and `regions` for
//! changes that span several statements. Deletions and insertions use `timing`, which keeps the
//! other statements at their times. `matrix` and `parts` read and edit statements that have no
//! section, and `presets` holds the scenarios from which a user starts. `live` shows and changes
//! the settings in force at the playhead, and `hot_key` adds a text field to one control. `quick`
//! selects the few settings that stay beside the stage, and `what_if` applies a change to the
//! second run of a comparison. `lead_chart` chooses the chart that plots a scenario's claim.

pub mod action_sentence;
pub mod challenges;
mod clusters;
mod consistency;
mod controls;
mod edit;
pub mod faults;
mod field;
mod form;
mod hot_key;
pub mod lead_chart;
pub mod live;
pub mod matrix;
pub mod parts;
pub mod presets;
pub mod quick;
mod regions;
mod sql_tables;
mod statement;
mod timing;
pub mod what_if;

pub use controls::Kind;
pub use edit::{Change, Edited, apply, validate, without_quotation};
pub use form::{Choice, ControlView, Section, SectionId, sections};
pub use hot_key::HotKeyInput;
