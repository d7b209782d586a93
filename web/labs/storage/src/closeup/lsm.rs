//! An LSM tree on a key axis. Each key has a column, so a read searches straight down.
//!
//! Each sorted run is a row, from the newest at the top to the oldest at the bottom. A file is a
//! box across the columns of its key range. The first entry in a column is thus the key's current
//! one, and any entry below it is superseded.

use leptos::prelude::*;
use shardlab_lab_storage::view::closeup::{
    EngineCloseup, Lookup, RunPlace, SortedFile, SortedRunView,
};
use shardlab_ui::closeup::marks::highlights_part;
use shardlab_ui::player::Player;

use super::entry_chip;

/// Draws `runs`, which are ordered newest first, on one card for memory and one for the disk.
pub(super) fn tree(
    player: Player,
    runs: &[SortedRunView],
    closeup: &EngineCloseup,
    is_up: bool,
) -> AnyView {
    let first_on_disk = runs.partition_point(|run| !matches!(run.place, RunPlace::Level(_)));
    let (in_memory, on_disk) = runs.split_at(first_on_disk);
    let mut files = runs.iter().flat_map(|run| &run.files);
    let has_filters = files.any(|file| file.has_filter && file.lookup.is_some());
    let rows = |runs: &[SortedRunView]| {
        runs.iter().map(|run| row(player, run, closeup, has_filters)).collect_view()
    };
    let has_files = on_disk.iter().any(|run| !run.files.is_empty());
    let description =
        if has_files { " sorted files, newest first" } else { " no sorted files yet" };
    let memory_pictogram = if is_up { "memory" } else { "bolt" };
    let axis = (0..closeup.key_count).map(|key| view! { <small>{key}</small> }).collect_view();
    view! {
        <div class="disk-lsm" class:disk-filtered=has_filters style=("--keys", closeup.key_count.to_string())>
            <div class="disk-run disk-axis" aria-hidden="true">
                <span class="closeup-label">"key"</span><div class="disk-track">{axis}</div>
            </div>
            <div class="closeup-card" class:down=!is_up data-evidence=highlights_part(player, "memory")>
                <p data-pictogram=memory_pictogram><b>"Memory"</b></p>
                {rows(in_memory)}
            </div>
            <div class="closeup-card disk-files" data-evidence=highlights_part(player, "files")>
                <p data-pictogram="disk"><b>"Disk"</b><span class="closeup-label">{description}</span></p>
                {rows(on_disk)}
            </div>
        </div>
    }
    .into_any()
}

/// The files of a run do not overlap, so a read consults at most one of them.
fn lookup(run: &SortedRunView) -> Option<Lookup> {
    run.files.iter().find_map(|file| file.lookup)
}

/// `has_filters` says that the latest read used Bloom filters. Each file that the read searched has
/// then had the answer "perhaps".
fn row(player: Player, run: &SortedRunView, closeup: &EngineCloseup, has_filters: bool) -> AnyView {
    let name = match run.place {
        RunPlace::Memtable => "memtable".to_owned(),
        RunPlace::Frozen => "flushing".to_owned(),
        RunPlace::Level(level) => format!("level {level}"),
    };
    let lookup = lookup(run);
    let is_on_disk = matches!(run.place, RunPlace::Level(_));
    let filter = lookup.filter(|_| has_filters && is_on_disk).map(|lookup| {
        let answer = if lookup == Lookup::Filtered { "certainly not" } else { "perhaps" };
        view! {
            <span class="disk-filter" data-evidence=highlights_part(player, "filters")>
                <small>"filter, in memory"</small><b>{answer}</b>
            </span>
        }
    });
    let note = match lookup {
        Some(Lookup::Filtered) => "skipped",
        Some(Lookup::Missed) => "not here",
        Some(Lookup::Found) => "found",
        Some(Lookup::Deleted) => "deleted",
        None if run.files.iter().any(|file| file.is_compacting) => "merging",
        None => "",
    };
    let key = closeup.operation.as_ref().map(|operation| operation.key);
    let is_highlighted = highlights_part(player, &name);
    let files = run.files.iter().filter_map(|file| sorted_file(player, file, key, is_highlighted));
    view! {
        <div class="disk-run" class:disk-skipped={lookup == Some(Lookup::Filtered)}>
            <span class="closeup-label">{name}</span>
            <div class="disk-track">
                {key.filter(|_| lookup.is_some()).map(|key| view! { <i style=("--key", key.to_string())></i> })}
                {files.collect_view()}
            </div>
            <small data-tone="moved">{note}</small>
            {filter}
        </div>
    }
    .into_any()
}

/// A box from the file's first key to its last; `None` for an empty memtable.
fn sorted_file(
    player: Player,
    file: &SortedFile,
    operation_key: Option<u64>,
    is_run_highlighted: bool,
) -> Option<AnyView> {
    let (first, last) = (file.entries.first()?.key, file.entries.last()?.key);
    let is_consulted = file.lookup.is_some_and(|lookup| lookup != Lookup::Filtered);
    let parts = [is_consulted.then_some("path"), file.is_compacting.then_some("merging")];
    let mark =
        is_run_highlighted || parts.into_iter().flatten().any(|part| highlights_part(player, part));
    let entries = file.entries.iter().map(|entry| {
        entry_chip(player, *entry, operation_key == Some(entry.key) && !entry.is_superseded)
    });
    let drawing = view! {
        <div class="disk-file" class:disk-path=is_consulted class:disk-merging=file.is_compacting
            data-evidence=mark style=("--first", first.to_string()) style=("--last", last.to_string())>
            {entries.collect_view()}
        </div>
    };
    Some(drawing.into_any())
}
