//! Measures the request rate of each link, for labs whose view models do not report it.
//!
//! The rate is the number of arrivals in the last second of the trace. Under heavy load only the
//! newest events are scanned, and the count is scaled up: 50 arrivals in 250 ms are 200 a second.

use std::collections::BTreeMap;

use shardlab_layout::picture::model::Flow;

use crate::player::session::{Duration, MessageClass, Session};

const WINDOW: Duration = Duration::seconds(1);
/// Shortens the window under heavy load, which bounds the cost of a refresh.
const MAX_SCANNED_EVENTS: u32 = 8_000;

/// The requests and writes that the links of all clusters have delivered in the last second.
#[must_use]
pub fn delivered_flows(session: &Session) -> Vec<Flow> {
    let seqs = session.seqs_of_last(WINDOW, MAX_SCANNED_EVENTS);
    let event_count = seqs.len() as u32;
    let oldest = (event_count >= MAX_SCANNED_EVENTS).then(|| session.event(seqs.start)).flatten();
    let covered = oldest.map_or(WINDOW, |oldest| session.now().since(oldest.at));
    let mut counts = BTreeMap::<[u32; 2], u64>::new();
    for arrival in session.arrivals(seqs.start, event_count) {
        if matches!(arrival.class, MessageClass::Request | MessageClass::Data) {
            *counts.entry([arrival.from.0, arrival.to.0]).or_default() += 1;
        }
    }
    let flows = counts.into_iter().map(|([from, to], count)| Flow {
        from,
        to,
        shard: None,
        requests_per_second: count * WINDOW.0 / covered.0.max(1),
    });
    flows.collect()
}
