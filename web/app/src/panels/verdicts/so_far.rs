//! The expectations that *hold so far*.
//!
//! An invariant is decided only by a violation or by the end of the run. An endless run that behaves
//! well would thus never report anything, so the panel lists what would hold if the run ended now.

use leptos::prelude::*;
use shardlab_ui::player::Player;

use super::ListedFinding;
use super::finding::{Finding, holding_so_far};

/// Some invariants examine every key, so during playback they skip most refreshes of the run.
const REFRESHES_PER_CHECK: u64 = 8;

/// The findings that held at the last check.
#[derive(Clone, PartialEq, serde::Serialize)]
pub(super) struct Provisional {
    pub(super) findings: Vec<Finding>,
    pub(super) checked_at_micros: u64,
}

/// All views share one check.
pub(super) fn watch_provisional(player: Player) -> Memo<Provisional> {
    player.shared_memo(check_periodically)
}

/// The run's revision, which changes less often during playback or a seek.
pub(super) fn periodic_revision(player: Player) -> u64 {
    let revision = player.run_revision.get();
    let is_moving = player.playing.get() || player.progress.with(Option::is_some);
    if is_moving { revision - revision % REFRESHES_PER_CHECK } else { revision }
}

fn check_periodically(player: Player) -> Memo<Provisional> {
    let checked_revision = Memo::new(move |_| periodic_revision(player));
    player.watch_text(move |session| {
        // A memo that is tracked but never read does not run, and so would never change.
        checked_revision.with(|_| ());
        Provisional {
            findings: holding_so_far(session),
            checked_at_micros: session.frontier_time().0,
        }
    })
}

/// The findings that hold so far, without those that `listed` has decided in the meantime.
pub(super) fn watch(player: Player, listed: Memo<Vec<ListedFinding>>) -> Memo<Vec<Finding>> {
    let holding = watch_provisional(player);
    Memo::new(move |_| {
        let mut open = holding.get().findings;
        for ListedFinding { finding, .. } in listed.get() {
            if finding.verdict.holds.is_some() {
                open.retain(|held| held.verdict.text != finding.verdict.text);
            }
        }
        open
    })
}

pub(super) fn row(finding: Finding) -> impl IntoView {
    let Finding { verdict, sentence, .. } = finding;
    view! {
        <li class="verdict good" data-verdict="so-far">
            <span class="verdict-symbol" aria-hidden="true">"✓"</span>
            <div>
                <p class="verdict-text">{sentence}" (holds so far)"</p>
                <p class="muted"><code>{verdict.text}</code>": "{verdict.measured}</p>
            </div>
        </li>
    }
}
