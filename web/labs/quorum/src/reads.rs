//! A tally of the latest reads under traffic, with one mark for each.
//!
//! The diagram of the sets explains a single read. This tally shows how often reads are stale, and
//! that they stop being so once R + W > N.

use leptos::prelude::*;
use shardlab_lab_quorum::quorum_sets::{MAX_RECENT_READS, QuorumSetsView, ReadResult};
use shardlab_layout::unit;

pub(crate) fn tally(sets: Memo<QuorumSetsView>) -> impl IntoView {
    let count = move |wanted: ReadResult| {
        sets.read().recent_reads.iter().filter(|result| **result == wanted).count()
    };
    let recent = move || {
        let stale = count(ReadResult::Stale);
        let reads = unit::quantity(sets.read().recent_reads.len() as u64, "reads");
        match count(ReadResult::NoQuorum) {
            0 => format!("Last {reads}: {stale} stale"),
            failed => format!("Last {reads}: {stale} stale, {failed} without a quorum"),
        }
    };
    let overall = move || {
        let sets = sets.read();
        let last_at = unit::time(sets.last_stale_read_at?.0 as f64);
        Some(format!(
            "{} stale in all, the last at {last_at}",
            unit::with_commas(sets.stale_read_count)
        ))
    };
    // The marks differ in height as well as in color.
    let marks = move |wanted: ReadResult, top: u32, bottom: u32| {
        move || {
            let sets = sets.read();
            let reads = sets.recent_reads.iter().enumerate();
            let matching = reads.filter(|(_, result)| **result == wanted);
            matching
                .map(|(index, _)| format!("M{index}.5 {top}V{bottom}"))
                .collect::<Vec<_>>()
                .concat()
        }
    };
    view! {
        <div class="quorum-reads" data-role="quorum-reads"
            data-stale=move || count(ReadResult::Stale)
            hidden=move || sets.read().recent_reads.is_empty()
        >
            <b>{recent}</b>
            <span>{overall}</span>
            <svg viewBox=format!("0 0 {MAX_RECENT_READS} 24") preserveAspectRatio="none"
                aria-hidden="true"
            >
                <path class="good" d=marks(ReadResult::Fresh, 8, 16)></path>
                <path class="waiting" d=marks(ReadResult::NoQuorum, 8, 24)></path>
                <path class="fault" d=marks(ReadResult::Stale, 0, 24)></path>
            </svg>
        </div>
    }
}
