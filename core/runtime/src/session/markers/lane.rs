//! Keeps the markers of one lane within a fixed number.
//!
//! A *lane* is a row of the page's timeline, and a *marker* labels a notable event in it, such as a
//! crash. An endless run keeps adding markers.
//!
//! A full lane makes room by merging the two old neighbors that span the shortest time. Bursts
//! therefore collapse first, into a marker such as "n1 crashed (+7 more)", and an isolated incident
//! keeps its own marker the longest.

use super::SharedList;
use crate::session::view_model::MarkerView;
use alloc::format;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Time;

const MAX_MARKERS: usize = 320;
/// The first markers never merge, because the results view compares the run before and after them.
const UNMERGED_FIRST: usize = 16;
/// The latest markers stay separate too, since the user is most likely to inspect them.
const UNMERGED_LATEST: usize = 128;

/// One or more consecutive events, shown at the time of the first.
#[derive(Clone, Debug)]
struct Marker {
    view: MarkerView,
    /// The length of `view.text` without the count.
    label_len: usize,
    count: u32,
    last_at: Time,
}

impl Marker {
    fn absorb(&mut self, later: &Self) {
        self.count += later.count;
        self.last_at = later.last_at;
        self.view.is_recovery &= later.view.is_recovery;
        let label = &self.view.text[..self.label_len];
        self.view.text = format!("{label} (+{} more)", self.count - 1);
    }
}

/// Markers in trace order.
#[derive(Clone, Debug, Default)]
pub(in crate::session) struct Lane {
    markers: SharedList<Marker>,
}

impl Lane {
    pub(super) fn push(&mut self, view: MarkerView) {
        let markers = Rc::make_mut(&mut self.markers);
        if markers.len() >= MAX_MARKERS {
            let span = |index: &usize| markers[index + 1].last_at.since(markers[*index].view.at);
            if let Some(index) = (UNMERGED_FIRST..MAX_MARKERS - UNMERGED_LATEST).min_by_key(span) {
                let later = markers.remove(index + 1);
                Rc::make_mut(&mut markers[index]).absorb(&later);
            }
        }
        let marker = Marker { label_len: view.text.len(), count: 1, last_at: view.at, view };
        markers.push(Rc::new(marker));
    }

    /// The latest marker at or before `time`.
    pub(in crate::session) fn last_until(&self, time: Time) -> Option<&MarkerView> {
        let end = self.markers.partition_point(|marker| marker.view.at <= time);
        self.markers[..end].last().map(|marker| &marker.view)
    }

    pub(in crate::session) fn to_views(&self) -> Vec<MarkerView> {
        self.markers.iter().map(|marker| marker.view.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_markers_merge_into_counts() {
        let mut lane = Lane::default();
        for micros in 0..2_000 {
            let at = Time(micros);
            lane.push(MarkerView { at, seq: None, text: "crash".into(), is_recovery: false });
        }
        assert_eq!(lane.markers.len(), MAX_MARKERS);
        assert_eq!(lane.markers.iter().map(|marker| marker.count).sum::<u32>(), 2_000);
        let merged = &lane.markers[UNMERGED_FIRST];
        assert_eq!(merged.view.text, format!("crash (+{} more)", merged.count - 1));
        assert!(lane.markers.iter().rev().take(UNMERGED_LATEST).all(|marker| marker.count == 1));
    }
}
