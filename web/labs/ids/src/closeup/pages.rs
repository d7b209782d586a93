//! The pages of a small index with their IDs, and a line from each of the newest IDs to its page.
//!
//! The view model gives only the fill of each page. While it also lists every ID that was issued,
//! the contents follow: the pages hold consecutive runs of the sorted IDs.
//!
//! The lines show why the order of IDs matters. Time-ordered IDs all go to the last page, whereas
//! random IDs are scattered, so that consecutive inserts touch different pages.

use leptos::prelude::*;
use shardlab_lab_ids::view::view_model::{GeneratorsView, IdView};

use super::issuer_color;
use crate::{Model, wording};

const NEWEST_COUNT: usize = 3;
const MAX_PAGES: usize = 8;
const MAX_PAGE_CAPACITY: u32 = 8;

/// The IDs on each page, or `None` if the index is too large to draw or some IDs are unknown.
fn page_contents(ids: &GeneratorsView) -> Option<Vec<Vec<&IdView>>> {
    let is_small = ids.leaves.len() <= MAX_PAGES && ids.page_capacity <= MAX_PAGE_CAPACITY;
    if !is_small || ids.is_partitioned || ids.recent.len() as u64 != ids.generated {
        return None;
    }
    let mut sorted = Vec::from_iter(&ids.recent);
    sorted.sort_by_key(|id| id.bytes);
    // A duplicate ID has no entry of its own.
    sorted.dedup_by_key(|id| id.bytes);
    let mut remaining = sorted.into_iter();
    let sizes =
        ids.leaves.iter().map(|leaf| (leaf.fill_per_mille * ids.page_capacity).div_ceil(1_000));
    let pages = sizes.map(|size| Vec::from_iter(remaining.by_ref().take(size as usize)));
    Some(pages.collect())
}

/// The newest IDs above the pages; `None` if the pages' contents are unknown.
pub(super) fn index(model: &Model) -> Option<AnyView> {
    let pages = page_contents(&model.ids)?;
    let newest = &model.ids.recent[model.ids.recent.len().saturating_sub(NEWEST_COUNT)..];
    let center = |index: usize, count: usize| (index as f64 + 0.5) / count as f64;
    let lines = newest.iter().enumerate().filter_map(|(index, id)| {
        let page_index = pages.iter().position(|page| page.contains(&id))?;
        let (from, to) = (center(index, newest.len()), center(page_index, pages.len()));
        let data = format!("M{from} 0C{from} 0.6 {to} 0.4 {to} 1");
        Some(view! { <path d=data style=("--hue", issuer_color(id))></path> })
    });
    let cards = pages.iter().enumerate().map(|(index, page)| {
        let is_written = page.iter().any(|id| newest.contains(id));
        let entries = page.iter().map(|id| entry(model, id, newest.contains(id)));
        let (pictogram, place) =
            if is_written { ("memory", "needed in memory") } else { ("disk", "can stay on disk") };
        view! {
            <div class="id-page" class:written=is_written>
                <b>{format!("page {}", index + 1)}</b>{entries.collect_view()}
                <small data-pictogram=pictogram>{place}</small>
            </div>
        }
    });
    let issued = newest.iter().map(|id| entry(model, id, /* is_new */ true));
    let index = view! {
        <div class="id-index" style=("--slots", model.ids.page_capacity.to_string())>
            <b>"The newest IDs, as issued →"</b>
            <div class="id-newest">{issued.collect_view()}</div>
            <svg viewBox="0 0 1 1" preserveAspectRatio="none" aria-hidden="true">{lines.collect_view()}</svg>
            <div class="id-pages">{cards.collect_view()}</div>
            <b>"The index, sorted →"</b>
        </div>
    };
    Some(index.into_any())
}

/// Shows the field that decides where the ID sorts.
fn entry(model: &Model, id: &IdView, is_new: bool) -> AnyView {
    let parts = wording::id_parts(model.scheme, u128::from_be_bytes(id.bytes));
    let text = parts.into_iter().next().map(|part| part.value);
    view! { <span class:new=is_new style=("--hue", issuer_color(id))>{text}</span> }.into_any()
}
