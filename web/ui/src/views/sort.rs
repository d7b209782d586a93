//! Sortable table columns.

use leptos::prelude::*;

/// The sort column and whether the order is descending. Initially unsorted.
#[derive(Clone, Copy)]
pub struct TableSort(RwSignal<Option<(usize, bool)>>);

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
        if let Some((column, descending)) = self.0.get() {
            let sign = if descending { -1.0 } else { 1.0 };
            indices
                .sort_by(|a, b| (sign * value(column, *a)).total_cmp(&(sign * value(column, *b))));
        }
        indices
    }

    /// A header cell whose button sorts by `column`: ascending at first, then alternating.
    pub fn header(self, column: usize, name: &str, content: AnyView) -> impl IntoView + use<> {
        // `None` unless the table is sorted by this column.
        let descending = move || {
            let (sorted_column, is_descending) = self.0.get()?;
            (sorted_column == column).then_some(is_descending)
        };
        let aria_sort = move || {
            descending().map(|descending| if descending { "descending" } else { "ascending" })
        };
        let arrow =
            move || descending().map_or("↕", |descending| if descending { "↓" } else { "↑" });
        view! {
            <th scope="col" aria-sort=aria_sort>
                {content}
                <button type="button" class="sort-button" data-role="metrics-sort" aria-label=format!("Sort by {name}")
                    on:click=move |_| self.0.update(|sort| *sort = Some((column, *sort == Some((column, false)))))>{arrow}</button>
            </th>
        }
    }
}
