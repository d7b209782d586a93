//! Leptos components and playback state shared by the application and the views of each lab.
//!
//! A [`player::Player`] owns a simulation and publishes its state as signals. The components in
//! [`picture`] and [`views`] draw that state, with geometry from `web/layout`, and
//! [`widgets`] holds the general controls. A lab plugs its views in through [`lab::LabUi`].
//!
//! # Terms
//!
//! - A *lab* is one kind of simulated system, such as Raft.
//! - A *scenario* is the text that declares clusters, workloads and faults. Every user action that
//!   changes the simulation edits it, usually by adding a *statement* such as `crash n3`.
//! - A *session* is an open scenario and its *run*. The run is simulated ahead of the *playhead*,
//!   which is the time that the page shows.
//! - A *snapshot* is the state of all nodes and messages at the playhead.
//! - The *trace* lists the events of a run. `seq` is an event's sequence number in it.
//! - A *verdict* is the result of an `expect` statement.
//! - The *stage* is the page's main drawing area, and a *frame* is one cluster's rectangle in it.
//!   The *inspector* beside it describes the selected item.
//! - A *mark* is the SVG symbol of a node or message.
//! - A *thumbnail* is a small preview of the stage, without labels, that takes no input.
//!
//! Unless stated otherwise, lengths are in CSS pixels and times in simulated microseconds. Unnamed
//! factors and offsets in drawing code were chosen by eye and affect only the appearance.

#![allow(clippy::needless_pass_by_value, reason = "components own their props")]

pub mod closeup;
pub mod cluster;
pub mod download;
pub mod executor;
pub mod export;
pub mod files;
pub mod key_map;
pub mod lab;
pub mod picture;
pub mod player;
pub mod replica_board;
pub mod shell;
pub mod subscriptions;
pub mod url;
pub mod views;
pub mod widgets;
