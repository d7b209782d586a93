//! Sortable table columns. A table keeps one [`TableSort`], builds its header cells with it, and
//! renders its rows in the order that it returns.

use leptos::prelude::*;

#[derive(Clone, Copy, PartialEq)]
struct SortOrder {
    column: usize,
    is_descending: bool,
}

/// The reactive sort order of one table. Initially unsorted.
#[derive(Clone, Copy)]
pub struct TableSort(RwSignal<Option<SortOrder>>);

impl Default for TableSort {
    fn default() -> Self {
        Self(RwSignal::new(None))
    }
}

impl TableSort {
    /// The row indexes in display order. `value` takes a column index and a row index.
    pub fn sorted_indices(
        self,
        row_count: usize,
        value: &dyn Fn(usize, usize) -> f64,
    ) -> Vec<usize> {
        let mut indices: Vec<usize> = (0..row_count).collect();
        if let Some(SortOrder { column, is_descending }) = self.0.get() {
            let sign = if is_descending { -1.0 } else { 1.0 };
            let key = |row: &usize| sign * value(column, *row);
            indices.sort_by(|left, right| key(left).total_cmp(&key(right)));
        }
        indices
    }

    /// A header cell whose button sorts by `column`: ascending at first, then alternating.
    pub fn header(self, column: usize, name: &str, content: AnyView) -> impl IntoView + use<> {
        // `None` unless the table is sorted by this column.
        let descending = move || {
            let order = self.0.get()?;
            (order.column == column).then_some(order.is_descending)
        };
        let aria_sort = move || {
            descending().map(|descending| if descending { "descending" } else { "ascending" })
        };
        let arrow =
            move || descending().map_or("↕", |descending| if descending { "↓" } else { "↑" });
        let sort_by_column = move || {
            let ascending = SortOrder { column, is_descending: false };
            self.0.update(|order| {
                let was_ascending = *order == Some(ascending);
                *order = Some(SortOrder { column, is_descending: was_ascending });
            });
        };
        view! {
            <th scope="col" aria-sort=aria_sort>
                {content}
                <button type="button" class="sort-button" data-role="metrics-sort"
                    aria-label=format!("Sort by {name}")
                    on:click=move |_| sort_by_column()>{arrow}</button>
            </th>
        }
    }
}
