//! Sortable table columns.

use leptos::prelude::*;

/// The sort column and whether the order is descending. Initially unsorted.
#[derive(Clone, Copy)]
pub struct Sort(RwSignal<Option<(usize, bool)>>);

impl Default for Sort {
    fn default() -> Self {
        Self(RwSignal::new(None))
    }
}

impl Sort {
    /// `value` takes a column index and a row index.
    pub fn rows(self, count: usize, value: &dyn Fn(usize, usize) -> f64) -> Vec<usize> {
        let mut places: Vec<usize> = (0..count).collect();
        if let Some((column, down)) = self.0.get() {
            let sign = if down { -1.0 } else { 1.0 };
            places.sort_by(|one, other| {
                (sign * value(column, *one)).total_cmp(&(sign * value(column, *other)))
            });
        }
        places
    }

    pub fn head(self, at: usize, name: &str, words: AnyView) -> impl IntoView + use<> {
        let down = move || self.0.get().filter(|by| by.0 == at).map(|by| by.1);
        let told = move || down().map(|down| if down { "descending" } else { "ascending" });
        let sign = move || down().map_or("↕", |down| if down { "↓" } else { "↑" });
        view! {
            <th scope="col" aria-sort=told>
                {words}
                <button type="button" class="sorts" data-role="metrics-sort" aria-label=format!("Sort by {name}")
                    on:click=move |_| self.0.update(|by| *by = Some((at, *by == Some((at, false)))))>{sign}</button>
            </th>
        }
    }
}
