//! Looks ahead through a short run, so that the picture can reserve room for all that it will show.
//!
//! A picture that grows when rows arrive must shrink its font, and the reader loses their place. The
//! stored rows of a later moment cannot be read from the trace, so the scenario is run a second time
//! and stopped at each moment at which the picture changes.

use super::recent::SETUP_CLIENT;
use super::{CloseupView, closeup_view};
use crate::view::waterfall::{Event, sent, traced};
use crate::{Message, SqlEvent};
use alloc::vec::Vec;
use shardlab_base::Time;
use shardlab_runtime::session::Session;

const MAX_EVENTS: u32 = 20_000;
const MAX_MOMENTS: usize = 48;
/// A moment lies this long after its event, by when a shard has answered a request that it received.
const SETTLING_MICROS: u64 = 2_000;

/// The times, in microseconds, at which to preview a run. None for a long or unfinished run.
#[must_use]
pub fn preview_moments(session: &Session) -> Vec<u64> {
    if !session.is_complete() || session.event_count() > MAX_EVENTS {
        return Vec::new();
    }
    let mut moments: Vec<u64> = Vec::new();
    for event in session.trace().since(0).filter(|event| changes_picture(event)) {
        if moments.last().is_none_or(|last| *last < event.at.0) {
            moments.push(event.at.0 + SETTLING_MICROS);
        }
    }
    let stride = moments.len().div_ceil(MAX_MOMENTS).max(1);
    let end = session.end().0;
    moments.into_iter().step_by(stride).filter(|moment| *moment < end).chain([end]).collect()
}

fn changes_picture(event: &Event) -> bool {
    match (traced(event), sent(event)) {
        (Some(SqlEvent::Started { .. } | SqlEvent::Completed(_)), _) => true,
        (_, Some(Message::Shard(_, call))) => &*call.context.txn.client != SETUP_CLIENT,
        (_, Some(Message::ShardReply(reply))) => reply.size.rows > 0,
        _ => false,
    }
}

/// The close-up at each of the ascending `moments`.
#[must_use]
pub fn preview(session: &Session, cluster: usize, moments: &[u64]) -> Vec<CloseupView> {
    if moments.is_empty() {
        return Vec::new();
    }
    let mut second_run = Session::open(session.labs(), session.text());
    let view_at = |moment: &u64| {
        second_run.seek(Time(*moment));
        closeup_view(&second_run, cluster, None)
    };
    moments.iter().filter_map(view_at).collect()
}
