//! Chooses the log indexes that the board shows. All rows share them, so that entries which must
//! agree lie above one another.
//!
//! Only about a dozen entries fit, and normally those are the newest. But the place where a log
//! stops or diverges, the *focus*, explains a fault and would scroll away within seconds. On the
//! stage it keeps a few columns, and a gap stands for the entries between. For example, if n2 crashed
//! after entry 32:
//!
//! ```text
//! n1  30 31 32 33 34 … 97 98 99
//! n2  30 31 32
//! ```

use std::ops::RangeInclusive;

use shardlab_lab_raft::view::view_model::{LogEntryView, ReplicaView};
use shardlab_ui::player::Target;
use shardlab_ui::replica_board::BoardContext;

use crate::{leader_or_most_recent_replica, newest_leader};

/// A short log is padded with empty columns, so that the first entries do not resize the board.
const CLOSEUP_COLUMNS: RangeInclusive<u64> = 4..=8;
const STAGE_COLUMNS: RangeInclusive<u64> = 4..=13;
/// The lists of voters take the room of the other columns.
const COLUMNS_BESIDE_VOTERS: u64 = 3;
/// The stage adds a column for each pitch, in pixels, beyond the room of the clients and nodes.
const STAGE_PITCH: f64 = 54.0;
const STAGE_MARGIN: f64 = 400.0;

/// The log index of each column, or `None` for the gap.
pub(super) fn indexes(
    context: BoardContext<'_>,
    replicas: &[ReplicaView],
    has_voters: bool,
) -> Vec<Option<u64>> {
    let highlighted = context.highlights.iter().filter_map(|target| match target {
        Target::Entries { indexes, .. } => Some(*indexes.start()),
        _ => None,
    });
    let highlighted = highlighted.min();
    let last = replicas.iter().map(|replica| replica.last_index).max().unwrap_or(0);
    let Some(stage) = context.on_stage else {
        let widths = if has_voters {
            COLUMNS_BESIDE_VOTERS..=COLUMNS_BESIDE_VOTERS
        } else {
            CLOSEUP_COLUMNS
        };
        return stretch(last, highlighted, &widths).map(Some).collect();
    };
    let (min, max) = STAGE_COLUMNS.into_inner();
    let capacity = (((stage.width - STAGE_MARGIN) / STAGE_PITCH) as u64).clamp(min, max);
    let focus = highlighted.unwrap_or_else(|| focus(replicas, context.cluster));
    around_focus(last.max(highlighted.unwrap_or(0)).max(min), focus, capacity)
}

/// The end of the longest log, or an earlier stretch if that is needed to show a highlighted entry.
fn stretch(
    last: u64,
    highlighted: Option<u64>,
    widths: &RangeInclusive<u64>,
) -> RangeInclusive<u64> {
    let tail_start = last.saturating_sub(*widths.end()) + 1;
    let first = highlighted.map_or(tail_start, |index| index.clamp(1, tail_start));
    first..=first + last.clamp(*widths.start(), *widths.end()) - 1
}

fn around_focus(last: u64, focus: u64, capacity: u64) -> Vec<Option<u64>> {
    let newest = |count: u64| last.saturating_sub(count - 1).max(1)..=last;
    let focus_count = capacity.div_ceil(2);
    let focus_start = focus.saturating_sub((focus_count / 2).max(2).min(focus_count - 1)).max(1);
    if focus_start >= *newest(capacity).start() {
        return newest(capacity).map(Some).collect();
    }
    let focused = (focus_start..focus_start + focus_count).map(Some);
    focused.chain([None]).chain(newest(capacity - focus_count - 1).map(Some)).collect()
}

/// The first entry that differs from the leader's, or else that a member lacks or that is not
/// committed. A removed replica may never learn of its removal, so the most recent one decides who is
/// a member.
fn focus(replicas: &[ReplicaView], cluster: usize) -> u64 {
    let authority = leader_or_most_recent_replica(replicas, cluster);
    let is_member = |replica: &&ReplicaView| {
        authority.is_none_or(|source| {
            [&source.voters, &source.outgoing_voters, &source.learners]
                .iter()
                .any(|set| set.contains(&replica.id))
        })
    };
    let members = || replicas.iter().filter(is_member);
    let divergence = newest_leader(replicas, cluster).and_then(|leader| {
        let entries = members().flat_map(ReplicaView::listed_entries);
        entries.filter(|entry| differs_from_leader(entry, leader)).map(|entry| entry.index).min()
    });
    let committed = replicas.iter().map(|replica| replica.commit_index).max();
    let ends = members().map(|replica| replica.last_index).chain(committed);
    divergence.unwrap_or(ends.filter(|end| *end > 0).min().unwrap_or(0).saturating_add(1))
}

/// Whether the leader has another entry at this index, or none. Entries that the leader has
/// compacted, or that its view does not list, cannot be compared and count as equal.
pub(super) fn differs_from_leader(entry: &LogEntryView, leader: &ReplicaView) -> bool {
    match leader.entry(entry.index) {
        Some(other) => other.term != entry.term || other.digest != entry.digest,
        None => entry.index > leader.last_index,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::LABS;
    use shardlab_lab_raft::view::view_model;
    use shardlab_ui::player::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_close_up_follows_the_tail_unless_an_earlier_entry_is_highlighted() {
        assert_eq!(stretch(0, None, &CLOSEUP_COLUMNS), 1..=4);
        assert_eq!(stretch(7, Some(0), &CLOSEUP_COLUMNS), 1..=7);
        assert_eq!(stretch(30, Some(u64::MAX), &CLOSEUP_COLUMNS), 23..=30);
        assert_eq!(stretch(30, Some(14), &CLOSEUP_COLUMNS), 14..=21);
    }

    #[wasm_bindgen_test]
    fn focus_and_newest_entry_are_always_shown_in_order() {
        for capacity in STAGE_COLUMNS {
            for focus in 1..=40 {
                let indexes = around_focus(40, focus, capacity);
                assert_eq!(indexes.len() as u64, capacity);
                assert!(indexes.contains(&Some(focus)) && indexes.contains(&Some(40)));
                assert!(indexes.iter().flatten().is_sorted_by(|left, right| left < right));
            }
        }
    }

    #[wasm_bindgen_test]
    fn divergence_stays_in_focus_after_it_leaves_the_leaders_tail() {
        let scenario = "raft 3 nodes\nend 5s\ntraffic web: 50/s, 100% put, keys uniform of 10, 4 clients\n\
            at 1s c1: put x 1\nat 2s partition leader c1\nat 2s c1: put x 2\n";
        let mut session = Session::open(LABS, scenario);
        session.seek(session.end());
        let replicas = view_model::replicas(&session);
        let (leader, focus) = (newest_leader(&replicas, 0).unwrap(), focus(&replicas, 0));
        let mut entries = replicas.iter().filter_map(|replica| replica.entry(focus));
        assert!(entries.any(|entry| differs_from_leader(entry, leader)));
        assert!(leader.last_index > focus + 64);
    }
}
