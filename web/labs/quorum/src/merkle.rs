//! The inspector's list of the pairs of nodes whose Merkle trees differ.
//!
//! Two nodes find the keys on which they disagree by comparing hash trees over the keys that they
//! share. Each row here draws the leaves of one pair's trees and darkens those that differ, which
//! are the ones that anti-entropy has yet to repair.

use std::fmt::Write as _;

use leptos::either::EitherOf3;
use leptos::prelude::*;

use shardlab_lab_quorum::view::view_model::{self, MERKLE_LEAVES, MerkleDiffView};
use shardlab_ui::player::Player;

const MAX_PAIRS: usize = 12;
/// In SVG units, like the height.
const LEAF_WIDTH: u32 = 4;
const LEAF_HEIGHT: u32 = 12;

#[component]
pub fn MerkleDiffs(player: Player) -> impl IntoView {
    // Recomputed when the scenario text changes, and a few times a second during playback.
    let diffs = player.watch_text(move |session| {
        player.coarse_revision.track();
        view_model::tree_differences(session)
    });
    view! {
        <h3>"Merkle trees"</h3>
        <div class="trees" data-role="trees">
            {move || match diffs.get() {
                None => EitherOf3::A(
                    view! { <p class="muted">"Too many records to compare the trees here."</p> },
                ),
                Some(pairs) if pairs.is_empty() => EitherOf3::B(view! {
                    <p class="good">"All Merkle trees match: the replicas are in sync."</p>
                }),
                Some(pairs) => {
                    let omitted = pairs.len().saturating_sub(MAX_PAIRS);
                    let rows = pairs.into_iter().take(MAX_PAIRS).map(pair_row).collect_view();
                    EitherOf3::C(view! {
                        <p class="muted">{format!("Each row shows the keys that two nodes share, \
                         as {MERKLE_LEAVES} leaves. Dark leaves differ.")}</p>
                        {rows}
                        {(omitted > 0).then(|| {
                            view! {
                                <p class="muted">{format!("Pairs not shown: {omitted}.")}</p>
                            }
                        })}
                    })
                }
            }}
        </div>
    }
}

fn pair_row(diff: MerkleDiffView) -> impl IntoView {
    let (width, height) = (LEAF_WIDTH, LEAF_HEIGHT);
    // A single path holds a rectangle for each differing leaf.
    let mut path = String::new();
    for leaf in &diff.differing_leaves {
        let _ = write!(path, "M{} 0h{width}v{height}h-{width}z", leaf * width);
    }
    let (node, peer, count) = (diff.node, diff.peer, diff.differing_leaves.len());
    let label = format!("{node} and {peer} differ in {count} of {MERKLE_LEAVES} leaves");
    view! {
        <div class="tree-pair" data-role="tree-pair">
            <span>{format!("{node} – {peer}")}</span>
            <svg viewBox=format!("0 0 {} {height}", MERKLE_LEAVES * width) role="img"
                aria-label=label preserveAspectRatio="none"
            >
                <rect class="tree-track" width=MERKLE_LEAVES * width height=height></rect>
                <path class="tree-differs" d=path></path>
            </svg>
            <span class="tree-count">{count.to_string()}</span>
        </div>
    }
}
