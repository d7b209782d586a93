//! Connects the parts, which are a crate of their own, to this lab.
//!
//! The parts know nothing of the lab's types. This module translates their effects into the lab's
//! messages, timers and trace events, and `observation` translates in the other direction for their
//! observers. The commands that deploy them are delivered by `language::admission`.

pub(crate) mod observation;

use crate::parts::{PartEffect, RunsParts};
use crate::system::machine::ProcessContext;
use crate::{Message, Process, SqlEvent, Timer};

impl RunsParts for Process {
    fn perform(effect: PartEffect, ctx: &mut ProcessContext<'_>) {
        match effect {
            PartEffect::Send { to, part, message, admission } => {
                ctx.send_with(to, Message::Part(part, message), admission);
            }
            PartEffect::Announce { to, deployments } => ctx.send(to, Message::Deploy(deployments)),
            PartEffect::SetTimer { part, token, after } => {
                ctx.set_timer(Timer::Part(part, token), after);
            }
            PartEffect::CancelTimer { part, token } => ctx.cancel_timer(Timer::Part(part, token)),
            PartEffect::Trace { part, event } => ctx.trace(SqlEvent::Part(part, event)),
            PartEffect::Deployed(deployment) => ctx.trace(SqlEvent::Deployed(deployment)),
            PartEffect::Alert(text) => ctx.trace(SqlEvent::PartError(text.into())),
        }
    }
}
