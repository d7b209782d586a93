//! Views of the ID generation lab.
//!
//! Each cluster generates IDs with one scheme and inserts them into a B-tree index. The stage draws
//! the index's leaf pages as bars, which shows how the order of the IDs affects the pages' fill.
//! The inspector has a decoder for pasted IDs.

pub mod decoder;
pub mod nodes;

use leptos::prelude::*;
use shardlab_lab_ids as ids;
use shardlab_lab_ids::view_model::{self, GeneratorsView};
use shardlab_layout::point::{format_fixed, format_px};
use shardlab_layout::unit;
use shardlab_ui::lab::{LabUi, Panel};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

/// This lab's entry in the application's registry of views.
pub const UI: LabUi = LabUi {
    clusters: Session::clusters_of::<ids::Process>,
    // A sheet shows a cluster as HTML instead of as a drawing of its nodes.
    sheet: Some(|player, cluster, is_thumbnail| {
        view! { <Generators player=player cluster=cluster is_thumbnail=is_thumbnail /> }.into_any()
    }),
    inspector_panels: &[Panel {
        name: "ids",
        title: "ID decoder",
        initially_open: false,
        view: |player, _| view! { <decoder::IdDecoder player=player /> }.into_any(),
    }],
    starter_declaration: "ids a: snowflake, 3 nodes, 1000/s each, 10000 ids",
    stage_label: Some("Index pages"),
    ..LabUi::DEFAULT
};

/// One cluster of ID generators: its counters, the leaf pages of a B-tree index on its IDs, and
/// each node's latest ID.
#[component]
fn Generators(player: Player, cluster: usize, is_thumbnail: bool) -> impl IntoView {
    let ids = player.watch(move |session| view_model::generators(session, cluster));
    // Turns a formatting function into reactive text, which is empty until the cluster exists.
    let text_of = move |format_text: fn(&GeneratorsView) -> String| {
        move || ids.with(|ids| ids.as_ref().map(format_text).unwrap_or_default())
    };
    let counters = move || ids.read().as_ref().map(counters);
    view! {
        <section class="sheet ids" data-sheet="ids">
            <h3>{text_of(title)}</h3>
            {if is_thumbnail {
                view! { <p class="muted">{text_of(counter_summary)}</p> }.into_any()
            } else {
                view! {
                    <dl class="id-counters">{counters}</dl>
                    <nodes::NodeCards player cluster ids />
                }
                .into_any()
            }}
            <figure class="id-index">
                <figcaption>
                    <b>"B-tree index"</b>" Each bar is a leaf page, which is full at the dashed line."
                </figcaption>
                <svg class="leaves" viewBox="0 0 400 100" preserveAspectRatio="none" role="img"
                    aria-label="Fill of the leaf pages, in the order of their IDs"
                >
                    <path d=text_of(leaf_bars) />
                </svg>
                <div class="id-axis"><span>"lowest IDs"</span><span>"higher IDs →"</span></div>
                <p>{text_of(index_summary)}</p>
            </figure>
        </section>
    }
}

/// A young index grows from the left, instead of stretching its few pages over the whole width.
const MIN_BAR_SLOTS: usize = 20;
/// The part of its slot that a bar fills; the rest is the gap to the next bar.
const BAR_WIDTH_FRACTION: f64 = 0.86;

/// The outcomes of the requests for an ID. A count has its color only once it is above zero.
fn counters(ids: &GeneratorsView) -> impl IntoView + use<> {
    let counter = |label: &'static str, count: u64, tone: &'static str| {
        let tone = (count > 0).then_some(tone);
        view! { <div><dt>{label}</dt><dd data-tone=tone>{unit::count(count as f64)}</dd></div> }
    };
    [
        counter("Generated", ids.generated, "neutral"),
        counter("Duplicates", ids.collisions, "fault"),
        counter("Out of order", ids.out_of_order, "waiting"),
        counter("Rejected", ids.rejected, "waiting"),
        counter("Delayed", ids.deferred, "waiting"),
    ]
}

fn title(ids: &GeneratorsView) -> String {
    if ids.name.is_empty() {
        format!("ID scheme: {}", ids.scheme)
    } else {
        format!("{}: {}", ids.name, ids.scheme)
    }
}

fn counter_summary(ids: &GeneratorsView) -> String {
    let mut text = unit::quantity(ids.generated, "IDs");
    for (count, label) in [
        (ids.collisions, if ids.collisions == 1 { "collision" } else { "collisions" }),
        (ids.out_of_order, "out of order"),
        // A generator may refuse a request, or make it wait, until its clock advances.
        (ids.rejected, "rejected"),
        (ids.deferred, "delayed"),
    ] {
        if count > 0 {
            text.push_str(&format!(", {} {label}", unit::with_commas(count)));
        }
    }
    text
}

fn index_summary(ids: &GeneratorsView) -> String {
    format!(
        "{} of up to {} IDs{}, after {}. 1,000 inserts touch {}.",
        unit::quantity(ids.leaf_count, "leaf pages"),
        ids.page_capacity,
        if ids.is_partitioned { " in the latest partition" } else { "" },
        unit::quantity(ids.splits, "splits"),
        // `leaves_per_window_millionths` is the number per 1,000 inserts, scaled by one million.
        unit::format_value(ids.leaves_per_window_millionths as f64 / 1e6, "pages")
    )
}

/// An SVG path in a 400 × 100 view box, with one bar per index leaf as high as its fill factor.
fn leaf_bars(ids: &GeneratorsView) -> String {
    let width = 400.0 / ids.leaf_fill_per_mille.len().max(MIN_BAR_SLOTS) as f64;
    let mut path = String::new();
    for (index, fill_permille) in ids.leaf_fill_per_mille.iter().enumerate() {
        let x = format_px(index as f64 * width);
        let fill_percent = f64::from(*fill_permille) / 10.0;
        let height = format_px(fill_percent);
        // With hundreds of leaves, a bar is too thin to round to a tenth of a unit.
        let bar_width = format_fixed(width * BAR_WIDTH_FRACTION, /* decimals */ 2);
        path.push_str(&format!("M{x} 100v-{height}h{bar_width}v{height}z"));
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_leaf_bars_counters_and_title() {
        let ids = GeneratorsView {
            name: "a".to_owned(),
            scheme: "ulid",
            cluster_index: 0,
            generated: 1_500,
            collisions: 2,
            out_of_order: 0,
            rejected: 0,
            deferred: 0,
            last_ids: Vec::new(),
            page_capacity: 100,
            leaf_fill_per_mille: vec![1_000, 500],
            leaf_count: 2,
            is_partitioned: false,
            splits: 1,
            leaves_per_window_millionths: 11_000_000,
        };
        assert_eq!(leaf_bars(&ids), "M0 100v-100h17.2v100zM20 100v-50h17.2v50z");
        assert_eq!(counter_summary(&ids), "1,500 IDs, 2 collisions");
        assert_eq!(title(&ids), "a: ulid");
    }
}
