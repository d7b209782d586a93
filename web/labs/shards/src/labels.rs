//! The text that the sharding lab's views show, and the statements that their buttons issue.
//!
//! These are pure functions of the view model, so they can be tested without a browser. The crate
//! root defines the terms.

use std::collections::BTreeSet;

use shardlab_lab_shards::system::strategy::MigrationStrategy;
use shardlab_lab_shards::view::inspect::{
    ConfigurationView, MigrationPhase, MigrationStatus, MigrationView, RegionView, ReplicaMoveView,
    ShardGroupView, ShardedStoreView,
};
use shardlab_lab_shards::view::usage::KeyRangeView;
use shardlab_layout::unit;
use shardlab_layout::wording::readable;

/// Range-partitioned shards are called ranges.
#[must_use]
pub fn shard_noun(store: &ShardedStoreView) -> &'static str {
    let mut tiles = store.groups.iter().flat_map(|group| &group.tiles);
    if tiles.any(|tile| tile.region.is_some()) { "range" } else { "shard" }
}

/// A heading such as `a: 6 shards on 3 groups, stop-copy migration`.
#[must_use]
pub fn title(store: &ShardedStoreView) -> String {
    let groups = store.groups.iter().filter(|group| group.is_member).count();
    let tiles = store.groups.iter().flat_map(|group| &group.tiles);
    // A migrating shard has a tile in both groups.
    let shards = tiles.map(|tile| &tile.shard).collect::<BTreeSet<_>>().len();
    let plural = if shards == 1 { "" } else { "s" };
    let groups = if groups == 1 { "1 group".to_owned() } else { format!("{groups} groups") };
    let summary = format!(
        "{shards} {}{plural} on {groups}, {} migration",
        shard_noun(store),
        store.strategy.keyword()
    );
    if store.name.is_empty() { summary } else { format!("{}: {summary}", store.name) }
}

/// The line below a store's picture.
pub struct Status {
    /// The CSS class that colors the line.
    pub class: &'static str,
    pub text: String,
}

/// What a configuration changed, in the picture's terms. The picture labels shards but not groups,
/// so a replica is named after its group's only shard.
fn describe_change(store: &ShardedStoreView, configuration: &ConfigurationView) -> String {
    let Some(ReplicaMoveView { group, from, to, lasting_cause }) = &configuration.replica_move
    else {
        return readable(&configuration.reason);
    };
    let tiles =
        store.groups.iter().find(|other| other.name == *group).map(|group| &group.tiles[..]);
    let owner = if let Some([only]) = tiles { &only.shard } else { group };
    let cause = lasting_cause.as_ref().map_or_default(|cause| format!(": {cause}"));
    readable(&format!("move a replica of {owner} from {from} to {to}{cause}"))
}

/// Describes the latest configuration, the rate limit and the shards that are unavailable.
#[must_use]
pub fn status(store: &ShardedStoreView) -> Status {
    let Some(latest) = store.configurations.first() else {
        return Status { class: "waiting", text: "The controller has no leader yet".to_owned() };
    };
    let mut text = if latest.epoch > 1 {
        format!("Configuration {}: {}. ", latest.epoch, describe_change(store, latest))
    } else {
        String::new()
    };
    if let Some(limit) = store.rate_limit {
        text += &format!("Migrations are limited to {}/s per machine. ", unit::bytes(limit as f64));
    }
    if store.peak_lost_keys > 0 {
        text += &lost_writes(store.peak_lost_keys);
        Status { class: "fault", text }
    } else if store.unavailable_shards.is_empty() {
        // An owner does not imply availability: dual writes block while their target is down.
        text += &format!("Every {} has an owner.", shard_noun(store));
        Status { class: "good", text }
    } else {
        text += &match store.unavailable_shards.len() {
            ..=3 => format!("Unavailable: {}.", readable(&store.unavailable_shards.join(", "))),
            count => format!("{count} {}s are unavailable.", shard_noun(store)),
        };
        Status { class: "waiting", text }
    }
}

/// The checker counts keys, and a key may have lost several writes, so the count is a lower bound.
pub(crate) fn lost_writes(key_count: u64) -> String {
    format!("The store lost at least {}.", unit::quantity(key_count, "acknowledged writes"))
}

/// A region's keys, such as `c – m`.
#[must_use]
pub fn key_range(range: &KeyRangeView) -> String {
    // An empty key means unbounded.
    match (range.start.as_str(), range.end.as_str()) {
        ("", "") => "all keys".to_owned(),
        ("", next) => format!("keys < {next}"),
        (first, "") => format!("keys ≥ {first}"),
        (first, next) => format!("{first} – {next}"),
    }
}

/// A region's bytes, and the number of old versions that it retains, if any.
#[must_use]
pub fn region_size(region: &RegionView) -> String {
    let old_versions = match region.old_version_count {
        0 => String::new(),
        count => format!(", {}", unit::format_value(count as f64, "old versions")),
    };
    unit::bytes(region.bytes as f64) + &old_versions
}

/// A short label for a phase. `percent` is the share of the keys that have been copied.
pub(crate) fn phase(phase: MigrationPhase, percent: u64) -> String {
    match phase {
        MigrationPhase::Waiting => "pending".to_owned(),
        MigrationPhase::Copying => format!("copying {percent} %"),
        MigrationPhase::CatchingUp => "catching up".to_owned(),
        MigrationPhase::Switching => "switching".to_owned(),
        MigrationPhase::Fetching => format!("fetching {percent} %"),
        MigrationPhase::CleaningUp => "cleaning up".to_owned(),
    }
}

/// How much a migration has copied, and whether the copy has passed its checksum.
#[must_use]
pub fn migration_summary(migration: &MigrationView) -> String {
    let keys = migration.total_keys;
    let bytes_copied = migration.copied_bytes;
    let size = format!(
        "{}, {}",
        unit::format_value(keys as f64, "keys"),
        unit::bytes(bytes_copied as f64)
    );
    let checksum_matched = migration.is_verified;
    let mismatches = migration.checksum_failures;
    let size = if checksum_matched && mismatches > 0 {
        format!("{size}, verified on attempt {}", mismatches + 1)
    } else if checksum_matched {
        format!("{size}, verified")
    } else if mismatches > 0 {
        format!("checksum mismatch; {size}")
    } else {
        size
    };
    match migration.state {
        MigrationStatus::Finished => size,
        MigrationStatus::Cancelled => "cancelled".to_owned(),
        _ if bytes_copied == 0 && mismatches == 0 && !migration.is_unavailable => {
            "not started".to_owned()
        }
        _ if migration.is_unavailable => format!("{size} so far"),
        _ => format!("{size} so far, still available"),
    }
}

/// Phase, rate and remaining time; `None` once the migration has ended.
#[must_use]
pub fn progress(migration: &MigrationView) -> Option<String> {
    let phase_label = phase(migration.phase?, migration.percent_copied);
    match migration.state {
        MigrationStatus::Finished | MigrationStatus::Cancelled => None,
        MigrationStatus::Paused => Some(format!("{phase_label}, paused")),
        MigrationStatus::Running => {
            let rate =
                format!("{phase_label}, {}/s", unit::bytes(migration.bytes_per_second as f64));
            Some(match migration.time_remaining {
                Some(remaining) if migration.percent_copied < 100 => {
                    format!("{rate}, {} left", unit::time(remaining.0 as f64))
                }
                _ => rate,
            })
        }
    }
}

/// Addresses a statement to one store, as in `a: move s0 to g2`. A lone store may have no name.
#[must_use]
pub fn with_store_prefix(store_name: &str, statement: &str) -> String {
    if store_name.is_empty() { statement.to_owned() } else { format!("{store_name}: {statement}") }
}

/// A group's name as a scenario with several stores writes it, such as `a.g1`.
#[must_use]
pub fn qualified_group(store: &ShardedStoreView, group: &str) -> String {
    if store.name.is_empty() { group.to_owned() } else { format!("{}.{group}", store.name) }
}

/// The last member group cannot leave the store.
#[must_use]
pub fn may_leave(store: &ShardedStoreView, group: &ShardGroupView) -> bool {
    group.is_member && store.groups.iter().any(|other| other.is_member && other.name != group.name)
}

/// The button that turns the migration rate limit on or off.
pub struct ThrottleToggle {
    pub label: &'static str,
    pub statement: String,
}

#[must_use]
pub fn throttle_toggle(store: &ShardedStoreView) -> ThrottleToggle {
    let (rate, label) = match store.rate_limit {
        None => ("100kB/s", "Limit migrations to 100 kB/s"),
        Some(_) => ("off", "Remove migration limit"),
    };
    let statement = with_store_prefix(&store.name, &format!("throttle-moves {rate}"));
    ThrottleToggle { label, statement }
}

/// A button that controls a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MigrationCommand {
    /// The statement's keyword, which is followed by the shard's name.
    pub keyword: &'static str,
    pub label: &'static str,
}

const PAUSE: MigrationCommand = MigrationCommand { keyword: "pause-move", label: "Pause" };
const RESUME: MigrationCommand = MigrationCommand { keyword: "resume-move", label: "Resume" };
const CANCEL: MigrationCommand = MigrationCommand { keyword: "cancel-move", label: "Cancel" };

/// The commands that apply in the migration's present state.
#[must_use]
pub fn migration_commands(migration: &MigrationView) -> &'static [MigrationCommand] {
    match migration.state {
        MigrationStatus::Running => &[PAUSE, CANCEL],
        MigrationStatus::Paused => &[RESUME, CANCEL],
        MigrationStatus::Cancelled | MigrationStatus::Finished => &[],
    }
}

/// How many keys clients had to wait for, and how long.
#[must_use]
pub fn key_waits_summary(migration: &MigrationView) -> String {
    match migration.awaited_keys {
        0 => "none".to_owned(),
        count => format!("{count}, up to {}", unit::time(migration.longest_key_wait.0 as f64)),
    }
}

/// The longest time that a migration made a key unavailable, in microseconds. Counts only the
/// migrations whose target has started serving.
fn longest_unavailability(store: &ShardedStoreView) -> Option<u64> {
    let moves = store.configurations.iter().flat_map(|configuration| &configuration.moves);
    let handed_over = moves.filter(|migration| migration.target_started_serving);
    let unavailability =
        handed_over.map(|migration| migration.downtime.max(migration.longest_key_wait).0);
    unavailability.max()
}

/// A store and its `longest_unavailability`.
struct Downtime<'a> {
    store: &'a ShardedStoreView,
    micros: u64,
}

/// Explains which store had the shortest unavailability. Returns `None` if all stores use the same
/// strategy, or if one has not yet handed a shard over to its target.
#[must_use]
pub fn compare_strategies(stores: &[ShardedStoreView]) -> Option<String> {
    let mut downtimes = Vec::new();
    for store in stores {
        downtimes.push(Downtime { store, micros: longest_unavailability(store)? });
    }
    let shortest = downtimes.iter().min_by_key(|downtime| downtime.micros)?;
    let best = shortest.store;
    if stores.iter().all(|store| store.strategy == best.strategy) {
        return None;
    }
    let others = downtimes.iter().filter(|downtime| downtime.store.name != best.name);
    let others: Vec<String> = others
        .map(|other| format!("{} with {}", other.store.name, unit::time(other.micros as f64)))
        .collect();
    let reason = match best.strategy {
        MigrationStrategy::StopCopy => {
            "there was little data to copy after the source stopped serving"
        }
        MigrationStrategy::CatchUp => {
            "the source kept serving during the copy and paused only for the final writes"
        }
        MigrationStrategy::OnDemand => {
            "the destination served immediately and fetched keys on demand"
        }
        MigrationStrategy::DualWrite => {
            "writes went to both source and destination, so no catch-up was needed"
        }
        MigrationStrategy::AtomicSlot => {
            "writes were paused only while the replication stream drained"
        }
    };
    let time = unit::time(shortest.micros as f64);
    Some(format!(
        "Shortest downtime: {} with {time}, because {reason}. Others: {}.",
        best.name,
        others.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_lab_shards::LAB;
    use shardlab_lab_shards::view::view_model;
    use shardlab_runtime::lab::Registry;
    use shardlab_ui::player::session::Session;
    use wasm_bindgen_test::wasm_bindgen_test;

    static LABS: Registry = Registry::new(&[&LAB]);

    #[wasm_bindgen_test]
    fn migration_shows_progress_and_commands() {
        let text = "network latency 1ms, bandwidth 1MB/s\n\
                    shards a: 6 machines, 2 groups, 2 shards, moves catch-up\n\
                    load 400 keys, values 2kB\nat 1s move s0 to g2\nat 1500ms pause-move s0\n\
                    at 2s resume-move s0\nend 4s";
        let mut session = Session::open(LABS, text);
        while !session.compute(/* max_events */ 10_000) {}
        let mut migration_at = |millis: u64| {
            session.seek(shardlab_ui::player::session::Time(millis * 1_000));
            let store = view_model::store(&session, 0).expect("cluster 0 is a sharded store");
            let all =
                store.configurations.into_iter().flat_map(|configuration| configuration.moves);
            all.last().expect("a migration exists")
        };
        let running = migration_at(1_400);
        let label = progress(&running).expect("the migration is running");
        assert!(label.contains(" left") && label.contains("/s"), "{label}");
        assert!(label.starts_with("copying "), "{label}");
        assert_eq!(migration_commands(&running)[0], PAUSE);
        let frozen = MigrationView { copied_bytes: 0, is_unavailable: true, ..running.clone() };
        assert!(migration_summary(&frozen).ends_with("so far"));
        let paused = migration_at(1_900);
        assert!(progress(&paused).is_some_and(|label| label.ends_with("paused")));
        assert_eq!(migration_commands(&paused)[0], RESUME);
        let done = migration_at(4_000);
        assert_eq!((progress(&done), migration_commands(&done).len()), (None, 0));
        assert!(done.can_revert && !running.can_revert);
    }

    #[wasm_bindgen_test]
    fn only_a_cut_off_replica_falls_behind() {
        let text = "shards 3 machines, 1 group, 1 shard\nload 20 keys\ntraffic c: 100/s, 100% put\n\
                    at 1s partition n3\nend 4s";
        let mut session = Session::open(LABS, text);
        while !session.compute(/* max_events */ 10_000) {}
        session.seek(session.end());
        let usage =
            shardlab_lab_shards::view::usage::usage_view(&session, 0).expect("the store exists");
        let lags = &usage.entries_behind["g1"];
        assert!(lags["n1"] == 0 && lags["n2"] == 0 && lags["n3"] > 50, "{lags:?}");
    }

    #[wasm_bindgen_test]
    fn describes_store_groups_and_machines() {
        let text = "shards a: 4 machines, 2 groups, 6 shards\nat 1s join g3\nend 2s";
        let mut session = Session::open(LABS, text);
        while !session.compute(/* max_events */ 10_000) {}
        session.seek(session.end());
        let store = view_model::store(&session, 0).expect("cluster 0 is a sharded store");
        assert_eq!(title(&store), "a: 6 shards on 3 groups, stop-copy migration");
        let Status { class, text: label } = status(&store);
        assert_eq!(class, "good");
        assert!(
            label.starts_with("Configuration 3: Group 3 is ready to receive shards"),
            "{label}"
        );
        assert_eq!(store.configurations[0].moves.len(), 2);
        let tiles: usize = store.groups.iter().map(|group| group.tiles.len()).sum();
        // The seven machines are the four declared ones and three controllers.
        assert_eq!((store.groups.len(), tiles, store.machines.len()), (3, 6, 7));
        let usage =
            shardlab_lab_shards::view::usage::usage_view(&session, 0).expect("the store exists");
        let model = crate::picture::model(&store, &usage, session.end());
        let marks: Vec<_> = model.shards.iter().filter_map(|shard| shard.status.as_ref()).collect();
        assert_eq!(marks.len(), 2);
        assert!(marks.iter().all(|mark| mark.text.starts_with("moved, ")), "{marks:?}");
        assert_eq!((model.owned_shards().count(), model.services.len()), (6, 3));
        assert!(
            model.groups.iter().all(|group| group.members.len() == 3 && group.leader.is_some())
        );
    }

    #[wasm_bindgen_test]
    fn describes_region_key_ranges() {
        let text = "shards 3 machines, 2 groups, 1 region\nload 90 keys\nend 2s";
        let mut session = Session::open(LABS, text);
        while !session.compute(/* max_events */ 10_000) {}
        session.seek(session.end());
        let store = view_model::store(&session, 0).expect("cluster 0 is a sharded store");
        assert_eq!(title(&store), "1 range on 2 groups, stop-copy migration");
        assert!(status(&store).text.ends_with("Every range has an owner."));
        let [group, from, to] = ["g1", "n1", "n8"].map(String::from);
        let replica_move = Some(ReplicaMoveView { group, from, to, lasting_cause: None });
        let moved = ConfigurationView { replica_move, ..store.configurations[0].clone() };
        assert_eq!(describe_change(&store, &moved), "move a replica of Shard 0 from n1 to n8");
        let label = |first: &str, next: &str| {
            key_range(&KeyRangeView { start: first.to_owned(), end: next.to_owned() })
        };
        assert_eq!([label("", ""), label("", "m")], ["all keys", "keys < m"]);
        assert_eq!([label("m", ""), label("c", "m")], ["keys ≥ m", "c – m"]);
    }
}
