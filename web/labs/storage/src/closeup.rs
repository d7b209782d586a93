//! The close-up of a storage engine: its latest operation, its tree, its log and its write cost.
//! An engine with too many keys to name is drawn in the lab's usual picture instead.
//!
//! Both engines append a write to the write-ahead log (WAL) first, and bring their sorted
//! structure to disk later. They therefore share this frame, and `btree` and `lsm` draw only the
//! structure. Pictograms say what is in memory and what is on disk, because that decides what a
//! crash destroys.

mod btree;
mod lsm;

use std::collections::BTreeMap;

use leptos::prelude::*;
use shardlab_lab_storage::view::closeup::{EngineCloseup, EntryView, Structure, engine_closeup};
use shardlab_lab_storage::view::inspect::{EngineLayout, EngineView};
use shardlab_lab_storage::view::view_model;
use shardlab_layout::unit;
use shardlab_ui::closeup::marks::{highlights_part, node_chip};
use shardlab_ui::closeup::{CloseupOptions, publish_name_colors};
use shardlab_ui::player::{Player, Target};

use crate::EnginePanel;
use crate::labels::{self, Status};

pub(crate) fn closeup(player: Player, cluster: usize) -> AnyView {
    let models = player.watch(move |session| {
        Some((engine_closeup(session, cluster)?, view_model::engine(session, cluster)?))
    });
    publish_name_colors(|| BTreeMap::from([("dirty".into(), "var(--waiting)".into())]));
    view! {
        {move || models.read().as_ref().map(|(closeup, engine)| picture(player, closeup, engine))}
        <Show when=move || models.read().is_none()>
            <EnginePanel player cluster is_thumbnail=false />
        </Show>
    }
    .into_any()
}

/// The whole close-up. `closeup` has the keys, and `engine` the machine's state and totals.
fn picture(player: Player, closeup: &EngineCloseup, engine: &EngineView) -> AnyView {
    // A beat about background work leaves out the operation and the status, which would distract.
    let is_quiet = highlights_part(player, "background");
    let operation = closeup.operation.clone().filter(|_| !is_quiet);
    let closeup = &EngineCloseup { operation, ..closeup.clone() };
    let structure = match &closeup.structure {
        Structure::Btree(root) => btree::tree(player, root.as_ref(), closeup, engine.is_up),
        Structure::Lsm(runs) => lsm::tree(player, runs, closeup, engine.is_up),
    };
    let operation = closeup.operation.as_ref().map(|operation| {
        let state = operation.is_pending.then_some("waiting for the disk");
        view! {
            <b data-pictogram="person">"App"</b>
            <span class="closeup-chip disk-operation" data-evidence=highlights_part(player, "operation")>
                {operation.text.clone()}
            </span>
            <span class="closeup-label">{state}</span>
        }
    });
    let Status { class, text } = status(closeup, engine);
    let text = if is_quiet { String::new() } else { text };
    // A lesson introduces the tree before the log, the states of pages and the cost of writes.
    let (is_tree_only, has_log, has_bytes) = player.read(|session| {
        let options = CloseupOptions::parse(session.text());
        (options.shows("tree-only"), !options.hides("log"), !options.hides("bytes"))
    });
    let log = (has_log || highlights_part(player, "log")).then(|| log(player, closeup));
    let bytes =
        (has_bytes || highlights_part(player, "bytes")).then(|| written_bytes(player, closeup));
    view! {
        <div class="disk-closeup hued" class:disk-tree-only=is_tree_only data-role="engine-closeup">
            <div class="disk-heading">
                {node_chip(player, &engine.node)}{operation}
                <p data-tone=class data-evidence=highlights_part(player, "status")>{text}</p>
            </div>
            {structure}
            <div class="disk-footer">{log}{bytes}</div>
        </div>
    }
    .into_any()
}

/// Trouble takes precedence over background work, and that over an earlier recovery.
fn status(closeup: &EngineCloseup, engine: &EngineView) -> Status {
    let general = labels::status(engine);
    if engine.lost_writes > 0 || !engine.is_up || engine.stalled_writes > 0 {
        general
    } else if closeup.wrong_reads > 0 {
        let reads = unit::quantity(closeup.wrong_reads, "reads");
        Status { class: "fault", text: format!("{reads} returned a wrong value.") }
    } else if let Some(text) = background_work(&engine.layout) {
        Status { class: "moved", text }
    } else if engine.replayed_writes.is_some() {
        general
    } else {
        Status { class: "plain", text: String::new() }
    }
}

/// A sentence about the checkpoint, flush or compaction that is in progress.
fn background_work(layout: &EngineLayout) -> Option<String> {
    match layout {
        EngineLayout::Btree(tree) => {
            tree.checkpoint.map(|_| "A checkpoint is writing the dirty pages.".to_owned())
        }
        EngineLayout::Lsm(tree) if tree.flush.is_some() => {
            Some("A flush is writing the full memtable to a file.".to_owned())
        }
        EngineLayout::Lsm(tree) => {
            let target_level = tree.compaction?.source_level + 1;
            Some(format!("A compaction is merging files into level {target_level}."))
        }
    }
}

/// `is_touched` marks the entry that the latest operation wrote or found.
fn entry_chip(player: Player, entry: EntryView, is_touched: bool) -> AnyView {
    let key = entry.key.to_string();
    let mark = player.is_highlighted(&Target::Row(key.clone()));
    view! {
        <span class="disk-entry" class:disk-touched=is_touched data-evidence=mark
            role=entry.is_superseded.then_some("deletion") title=entry.is_tombstone.then_some("Tombstone")
            style=("--key", entry.key.to_string())>
            {entry.is_tombstone.then_some("×")}{key}
        </span>
    }
    .into_any()
}

/// The end of the WAL. Its last entry is marked if it has the key of the latest operation, and that
/// is a write.
fn log(player: Player, closeup: &EngineCloseup) -> AnyView {
    let write = closeup.operation.as_ref().filter(|operation| operation.is_write);
    let entries = closeup.log.iter().enumerate().map(|(index, entry)| {
        let is_last = index + 1 == closeup.log.len();
        entry_chip(player, *entry, is_last && write.is_some_and(|write| write.key == entry.key))
    });
    let note = match closeup.omitted_log_entries {
        0 => closeup.log.is_empty().then(|| "empty".to_owned()),
        count => Some(format!("{count} earlier")),
    };
    view! {
        <div class="closeup-card disk-wal" data-pictogram="disk" data-evidence=highlights_part(player, "log")>
            <p><b>"Write-ahead log"</b><span class="closeup-label">" on disk, oldest first"</span></p>
            <div class="disk-log"><span class="closeup-label">{note}</span>{entries.collect_view()}</div>
        </div>
    }
    .into_any()
}

/// Two bars on one scale, whose ratio is the write amplification.
fn written_bytes(player: Player, closeup: &EngineCloseup) -> AnyView {
    let largest = closeup.disk_bytes.max(closeup.user_bytes).max(1);
    let bar = |label: &'static str, bytes: u64| {
        let width = format!("{}%", bytes * 100 / largest);
        view! { <span class="closeup-label">{label}</span><i style:width=width></i><b>{labels::bytes(bytes)}</b> }
    };
    let ratio = (closeup.user_bytes > 0).then(|| {
        let ratio = closeup.disk_bytes as f64 / closeup.user_bytes as f64;
        view! { <strong>{format!("{ratio:.1}×")}</strong> }
    });
    view! {
        <div class="closeup-card disk-bytes" data-evidence=highlights_part(player, "bytes")>
            {ratio}
            {bar("Bytes changed", closeup.user_bytes)}
            {bar("Written to disk", closeup.disk_bytes)}
        </div>
    }
    .into_any()
}
