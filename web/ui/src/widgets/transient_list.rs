//! A keyed list whose rows leave no memory behind, for items that come and go during playback.
//!
//! Leptos's `For` leaks a little with every row that it removes. The list's owner keeps a weak
//! reference to the row's owner, and each signal that the row has read keeps one to the row's
//! effects. A weak reference pins its allocation, so drawing a hundred new messages a second would
//! use up memory for as long as the run plays.
//!
//! Here a row's owner has no parent, and a row reads only a signal of its own, into which the list
//! copies the row's item. For example, a message's item includes its position, so the list follows
//! the clock and the row does not.
//!
//! Invariant: a row tracks no signal that outlives it, except in a closure that calls
//! [`unsubscribe_on_cleanup`]. A row also has no access to contexts.

use std::collections::HashMap;
use std::hash::Hash;

use leptos::prelude::*;
use leptos::tachys::reactive_graph::OwnedView;
use leptos::tachys::view::keyed::keyed;

use crate::subscriptions::unsubscribe_on_cleanup;

/// The reactive state of one row.
#[derive(Clone)]
struct Row<K, T: 'static> {
    key: K,
    item: RwSignal<T>,
    owner: Owner,
}

impl<K, T: PartialEq + Send + Sync + 'static> Row<K, T> {
    fn new(key: K, item: T) -> Self {
        // Unlike `Owner::new`, this does not register with the current owner.
        let owner = Owner::default();
        let item = owner.with(|| RwSignal::new(item));
        Self { key, item, owner }
    }

    fn showing(self, item: T) -> Self {
        if self.item.with_untracked(|shown| *shown != item) {
            self.item.set(item);
        }
        self
    }
}

/// Shows a row for each item. `render` runs once per key, so a row keeps the keyboard focus while
/// its item changes. Of several items with the same key, only the first is shown.
pub fn transient_list<K, T>(
    items: impl Fn() -> Vec<T> + Send + 'static,
    key_of: impl Fn(&T) -> K + Send + 'static,
    render: impl Fn(ReadSignal<T>) -> AnyView + Copy + Send + 'static,
) -> AnyView
where
    K: Clone + Eq + Hash + Send + Sync + 'static,
    T: Clone + PartialEq + Send + Sync + 'static,
{
    keyed_rows(items, move |_position, item| key_of(item), render)
}

/// Like [`transient_list`], for items that have no identity other than their position.
pub fn positional_list<T: Clone + PartialEq + Send + Sync + 'static>(
    items: impl Fn() -> Vec<T> + Send + 'static,
    render: impl Fn(ReadSignal<T>) -> AnyView + Copy + Send + 'static,
) -> AnyView {
    keyed_rows(items, |position, _item| position, render)
}

fn keyed_rows<K, T>(
    items: impl Fn() -> Vec<T> + Send + 'static,
    key_of: impl Fn(usize, &T) -> K + Send + 'static,
    render: impl Fn(ReadSignal<T>) -> AnyView + Copy + Send + 'static,
) -> AnyView
where
    K: Clone + Eq + Hash + Send + Sync + 'static,
    T: Clone + PartialEq + Send + Sync + 'static,
{
    let rows = ArcStoredValue::new(HashMap::<K, Row<K, T>>::new());
    let final_rows = rows.clone();
    on_cleanup(move || dispose_rows(std::mem::take(&mut *final_rows.write_value())));

    let render_row = move |_position: usize, row: Row<K, T>| {
        let view = row.owner.with(|| untrack(|| render(row.item.read_only())));
        let on_move = |_position: usize| {};
        (on_move, OwnedView::new_with_owner(view, row.owner))
    };
    let list = move || {
        unsubscribe_on_cleanup();
        let mut previous: HashMap<K, Row<K, T>> = std::mem::take(&mut *rows.write_value());
        let mut current: HashMap<K, Row<K, T>> = HashMap::new();
        let mut in_order = Vec::new();
        for (position, item) in items().into_iter().enumerate() {
            let key = key_of(position, &item);
            if current.contains_key(&key) {
                continue;
            }
            let row = match previous.remove(&key) {
                Some(row) => row.showing(item),
                None => Row::new(key.clone(), item),
            };
            in_order.push(row.clone());
            current.insert(key, row);
        }
        dispose_rows(previous);
        *rows.write_value() = current;
        keyed(in_order, |row: &Row<K, T>| row.key.clone(), render_row)
    };
    list.into_any()
}

/// Cleaning up an owner also cancels its effects (see [`crate::executor`]), so an effect that is
/// already scheduled cannot read the row's disposed signal.
fn dispose_rows<K, T: 'static>(rows: HashMap<K, Row<K, T>>) {
    for row in rows.into_values() {
        row.owner.cleanup();
    }
}
