//! Scenario keywords of every lab that is built on this crate.

use shardlab_base::text::KeywordDoc;
use shardlab_runtime::lab::shared_keywords;

pub const COMMANDS: &[KeywordDoc] = &[
    // Shards sent to the same group later wait too: the group adopts configurations in order, and
    // cannot move on to the next one while it awaits the paused shard.
    (
        "pause-move",
        "pause a migration; under stop-copy the shard stays unavailable, as do shards sent to \
         the same group later: pause-move s3",
    ),
    ("resume-move", "resume a paused migration: resume-move s3"),
    (
        "cancel-move",
        "cancel a migration, or move the shard back if the target already serves it: cancel-move s3",
    ),
    ("throttle-moves", "limit the migration bandwidth per node: throttle-moves 200kB/s"),
    (
        "drain",
        "move all leaders and replicas off a node (a `shards` cluster requires balance \
         group-per-shard): drain n2",
    ),
    ("undrain", "allow replicas on a drained node again: undrain n2"),
];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    shared_keywords::LEADER,
    ("configured", "the controller commits a new configuration"),
    ("adopted", "a group adopts a new configuration"),
    ("shard-sent", "the source starts sending a shard"),
    ("shard-installed", "the target installs a shard and starts serving it"),
    ("checksum-mismatch", "checksum verification fails and the copy restarts"),
    ("move-cancelled", "a migration is cancelled and the source keeps the shard"),
    ("shard-deleted", "the source deletes a migrated shard"),
];

pub const SHARD_MOVES: KeywordDoc = ("shard-moves", "completed shard migrations");
pub const SHARD_DOWNTIME: KeywordDoc =
    ("shard-downtime", "longest time that a migrating shard was unavailable");
pub const COLLECTED_VERSIONS: KeywordDoc =
    ("collected-versions", "MVCC versions removed by garbage collection");
