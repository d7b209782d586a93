//! The time axis that replaces the log in a group with leases. It shows the leader's lease, and each
//! follower's promise not to vote.
//!
//! A lease is safe only if it ends before the promises do, so that no other leader can exist while
//! it lasts. The gap between the two ends can therefore be bracketed, and any time for which two
//! leaders hold a lease is marked as a fault.

use std::ops::Range;

use shardlab_lab_raft::view::closeup::{GroupCloseup, LeasePeriod};
use shardlab_layout::unit;
use shardlab_ui::player::Target;
use shardlab_ui::replica_board::{Bar, BoardContext, STORY_START_MICROS, Tile, TimeAxis};

use super::{Row, term_hue};

/// A run that is longer than this many leases would leave no room for the label of a bar.
const MAX_LEASES_PER_AXIS: u64 = 4;

/// `None` if the log is drawn instead, because the group has no leases or entries are highlighted.
///
/// The axis of a short lesson spans its whole story, so that the bars move and keep their size.
/// Otherwise, the axis follows the bars.
pub(super) fn axis(context: BoardContext<'_>, group: &GroupCloseup) -> Option<TimeAxis> {
    let shows_log = context.has_part("log")
        || context.highlights.iter().any(|target| matches!(target, Target::Entries { .. }));
    let periods = group.lease_periods.as_ref().filter(|_| !shows_log)?;
    let now = context.snapshot.now.0;
    let story = STORY_START_MICROS..context.session.end().0;
    let is_readable = |period: &LeasePeriod| {
        period.local_micros.saturating_mul(MAX_LEASES_PER_AXIS) >= story.end - story.start
    };
    if context.is_in_course
        && now >= story.start
        && !story.is_empty()
        && periods.values().all(is_readable)
    {
        let end = periods.values().map(|period| period.micros.end).fold(story.end, u64::max);
        return Some(TimeAxis::spanning(now, story.start..end));
    }
    // A period that ended long ago would squeeze the others.
    let recent = periods.values().filter(|period| {
        now.saturating_sub(period.micros.end) <= period.local_micros.saturating_mul(2)
    });
    Some(TimeAxis::covering(now, recent.map(|period| period.micros.clone())))
}

/// A leader's lease or a follower's promise. The bar spans true time, whereas its label gives the
/// length on the node's own clock, so a slow clock shows as a bar that is too long.
pub(super) fn track(axis: &TimeAxis, row: Row<'_>, rows: &[Row<'_>]) -> Tile {
    let is_leader = row.replica.is_leader();
    let name = if is_leader { "lease" } else { "promise" };
    // A lesson introduces the promises before the lease that rests on them.
    let is_premature = is_leader && row.context.has_part("promise") && !row.has_part("lease");
    let mut bars = Vec::new();
    if let Some(period) = period(row).filter(|_| !is_premature) {
        let length = unit::time(period.local_micros as f64);
        bars.push(if period.micros.end <= row.context.snapshot.now.0 {
            axis.bar("expired", format!("{name} expired"), &period.micros)
        } else if is_leader {
            axis.bar("lease", format!("lease: {length}"), &period.micros)
        } else {
            axis.bar("promise", format!("no vote for {length}"), &period.micros)
        });
        if is_leader {
            bars.extend(lease_marks(axis, row, &period.micros, rows));
        }
    }
    Tile { hue: term_hue(row.replica.term), ..axis.track(bars) }.highlight(row.has_part(name))
}

fn period(row: Row<'_>) -> Option<&LeasePeriod> {
    row.group.lease_periods.as_ref()?.get(&row.replica.id)
}

/// The overlaps of `lease` with those of other leaders and, on request, its safety margin.
fn lease_marks(axis: &TimeAxis, leader: Row<'_>, lease: &Range<u64>, rows: &[Row<'_>]) -> Vec<Bar> {
    let others = rows.iter().filter(|row| row.replica.id != leader.replica.id);
    let rivals = others.clone().filter(|row| row.replica.is_leader());
    let overlaps = rivals.filter_map(|rival| intersection(lease, &period(*rival)?.micros));
    let mut marks =
        Vec::from_iter(overlaps.map(|span| axis.bar("span overlap", "two leases", &span)));
    let followers = others.filter(|row| row.replica.term == leader.replica.term);
    let first_release = followers.filter_map(|row| Some(period(*row)?.micros.end)).min();
    if leader.context.has_part("margin")
        && let Some(release) = first_release.filter(|release| *release > lease.end)
    {
        marks.push(axis.bar("span margin", "margin", &(lease.end..release)));
    }
    marks
}

fn intersection(first: &Range<u64>, second: &Range<u64>) -> Option<Range<u64>> {
    let shared = first.start.max(second.start)..first.end.min(second.end);
    (!shared.is_empty()).then_some(shared)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn leases_that_only_touch_do_not_overlap() {
        assert_eq!(intersection(&(0..700), &(500..850)), Some(500..700));
        assert_eq!(intersection(&(0..500), &(500..850)), None);
    }
}
