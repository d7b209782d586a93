//! Owned, serializable descriptions of a run, for the page and the grader.

mod blocks;
mod delivery;
mod playhead;
mod selected_message;

pub use blocks::{Block, ProgramError, blocks, first_error, line_that_closes_block, with_blocks};
pub use delivery::{CodeReference, Delivery, DeliveryReplay, Fate, FieldChange};
pub use playhead::{ConsoleLine, ConsoleLineKind, ConsoleView, MemberView, console, members};
pub use selected_message::{MessageView, message, message_type};

use crate::check::invariants::HaltRecord;
use crate::system::config::ProgramRole;
use crate::system::halt::{Halt, Position};
use crate::{Process, ProgramEvent};
use alloc::string::{String, ToString};
use serde::Serialize;
use shardlab_base::Time;
use shardlab_runtime::session::Session;

/// The halt of a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Failure {
    /// The name of the node that halted.
    pub node: String,
    pub role: ProgramRole,
    /// The trace event of the halt.
    pub seq: u32,
    pub at: Time,
    /// A clause that says why, and names the line if it is known.
    pub text: String,
    pub position: Option<Position>,
    /// Whether the program did not compile, so that none of it ran.
    pub is_compile_error: bool,
}

/// The first halt in the part of the run that has been computed, wherever the playhead is.
#[must_use]
pub fn first_failure(session: &Session) -> Option<Failure> {
    let run = session.timeline().frontier();
    let monitors = run.monitors.iter().flatten().filter_map(|monitor| monitor.get::<Process>());
    let halts = monitors.filter_map(|monitor| monitor.halt.as_ref());
    let HaltRecord { event, reason } = halts.min_by_key(|halt| halt.event.seq)?;
    Some(Failure {
        node: run.nodes.name(event.node),
        role: run.world.config(event.node)?.get::<Process>()?.member.role,
        seq: event.seq,
        at: event.at,
        text: reason.to_string(),
        position: reason.position(),
        is_compile_error: matches!(reason, Halt::DidNotCompile(_)),
    })
}

/// Whether a client has recorded a read or a write for the linearizability checker.
#[must_use]
pub fn has_history(session: &Session) -> bool {
    let mut events = session.trace().since(0).filter_map(playhead::program_event);
    events.any(|event| matches!(event, ProgramEvent::History(_)))
}
