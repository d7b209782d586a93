//! Views of the *parts* around a database, such as caches and consumers.
//!
//! This file draws each deployed part as a card with its live counters. `form` and `options` make
//! the sections of the settings form in which parts are added and configured, and `draft` lends
//! those sections to the course.

pub(crate) mod draft;
pub(crate) mod form;
mod options;

use leptos::prelude::*;
use shardlab_lab_sql::parts::{KINDS, StatusLine};
use shardlab_lab_sql::view::inspect::PartView;
use shardlab_layout::wording::readable;

use crate::cluster::Cluster;

/// A card for each part of the cluster, followed by the parts' errors.
pub(crate) fn status(cluster: Cluster) -> AnyView {
    let parts = cluster.select(|view| Some(view.parts.clone()));
    let errors = cluster.select(|view| Some(view.part_errors.clone()));
    let tables = cluster
        .select(|view| Some(Vec::from_iter(view.tables.iter().map(|table| table.name.clone()))));
    view! {
        {move || {
            parts
                .get()
                .into_iter()
                .map(|part| card(idle_reason(&part, &tables.read()), part))
                .collect_view()
        }}
        {move || {
            errors
                .get()
                .into_iter()
                .map(|error| view! { <p class="sql-error">{error}</p> })
                .collect_view()
        }}
    }
    .into_any()
}

/// Explains a card whose counters are all zero.
fn idle_reason(part: &PartView, tables: &[String]) -> Option<String> {
    let kind = KINDS.iter().find(|kind| kind.title == part.title)?;
    // The counters are already formatted, so any digit but 0 shows activity.
    let is_nonzero_digit = |character: char| matches!(character, '1'..='9');
    if part.status.iter().any(|line| line.value.contains(is_nonzero_digit)) {
        return None;
    }
    if form::is_named_after_table(kind) && !tables.contains(&part.name) {
        return Some(format!("There is no table “{}” yet.", part.name));
    }
    let verb = match kind.command.keyword {
        "cache" => "reads",
        "buffer" => "increments",
        _ => return None,
    };
    Some(format!("Idle until the workload {verb} a row by key outside a transaction."))
}

fn card(note: Option<String>, PartView { title, name, status }: PartView) -> impl IntoView {
    let value = |StatusLine { label, value }: StatusLine| {
        view! {
            <div><dt>{label}</dt><dd>{readable(&value)}</dd></div>
        }
    };
    view! {
        <div class="sql-workload sql-part" data-part=title>
            <h4>{title}" "<code>{name}</code></h4>
            <dl>{status.into_iter().map(value).collect_view()}</dl>
            {note.map(|text| view! { <p class="part-note">{text}</p> })}
        </div>
    }
}
