//! The input `splits`, with which a learner moves the boundaries between a table's ranges.
//!
//! Each boundary is a handle between two shards. The cards keep their widths whatever rows they
//! hold, so the handle is not dragged, but has a button for each direction.

use leptos::prelude::*;

use super::Closeup;

/// The boundary at which `shard` begins. `None` for the first shard, and without the input.
pub(super) fn handle(closeup: Closeup, shard: usize) -> Option<AnyView> {
    let index = shard.checked_sub(1)?;
    let input = closeup.inputs.read_value().find("splits")?.clone();
    let (items, set_items) = (input.items, input.set_items);
    let button = |step: isize, arrow: &'static str, direction: &str| {
        let allowed = input.allowed.clone();
        let moved = Memo::new(move |_| moved_splits(&items.read(), &allowed, index, step));
        view! {
            <button type="button" aria-label=format!("Begin shard {shard} {direction}")
                disabled=move || moved.read().is_none()
                on:click=move |_| {
                    if let Some(splits) = moved.get_untracked() {
                        set_items.run(splits);
                    }
                }>
                {arrow}
            </button>
        }
        .into_any()
    };
    let (earlier, later) = (button(-1, "‹", "earlier"), button(1, "›", "later"));
    let value = move || items.read().get(index).cloned();
    Some(view! { <div class="rows-split">{earlier}<b>{value}</b>{later}</div> }.into_any())
}

/// Moves one split point by `step` places among the `allowed` values. `None` if it would leave them
/// or meet another split point.
fn moved_splits(
    splits: &[String],
    allowed: &[String],
    index: usize,
    step: isize,
) -> Option<Vec<String>> {
    let current = splits.get(index)?;
    let position = allowed.iter().position(|value| value == current)?;
    let value = allowed.get(position.checked_add_signed(step)?)?;
    if splits.contains(value) {
        return None;
    }
    let mut moved = splits.to_vec();
    moved[index].clone_from(value);
    Some(moved)
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn a_split_point_stops_at_its_neighbor_and_at_the_end() {
        let (splits, allowed) = (["C", "D"].map(String::from), ["C", "D", "L"].map(String::from));
        assert_eq!(moved_splits(&splits, &allowed, 0, -1), None);
        assert_eq!(moved_splits(&splits, &allowed, 0, 1), None);
        assert_eq!(moved_splits(&splits, &allowed, 1, 1).unwrap(), ["C", "L"]);
    }
}
