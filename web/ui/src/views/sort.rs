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
    /// `value` takes a column index and a row index.
    pub fn sorted_indices(self, count: usize, value: &dyn Fn(usize, usize) -> f64) -> Vec<usize> {
        let mut indices: Vec<usize> = (0..count).collect();
        if let Some((column, descending)) = self.0.get() {
            let sign = if descending { -1.0 } else { 1.0 };
            indices
                .sort_by(|a, b| (sign * value(column, *a)).total_cmp(&(sign * value(column, *b))));
        }
        indices
    }

    pub fn header(self, column: usize, name: &str, content: AnyView) -> impl IntoView + use<> {
        let descending = move || self.0.get().filter(|sort| sort.0 == column).map(|sort| sort.1);
        let aria_sort = move || {
            descending().map(|descending| if descending { "descending" } else { "ascending" })
        };
        let arrow =
            move || descending().map_or("↕", |descending| if descending { "↓" } else { "↑" });
        view! {
            <th scope="col" aria-sort=aria_sort>
                {content}
                <button type="button" class="sorts" data-role="metrics-sort" aria-label=format!("Sort by {name}")
                    on:click=move |_| self.0.update(|sort| *sort = Some((column, *sort == Some((column, false)))))>{arrow}</button>
            </th>
        }
    }
}
