//! The scenario keywords that all labs built on this crate share, each with its help text. A lab
//! adds them to its own lists, from which the parser and the language reference are built.

use shardlab_base::text::{CommandDoc, KeywordDoc, MetricDoc};
use shardlab_base::{command_doc, keyword_doc};
use shardlab_runtime::lab::shared_keywords;

pub const REQUEST_COST: KeywordDoc = keyword_doc!(
    "request",
    "CPU time that a storage node spends on each read or write that it answers",
    "request 25ms"
);

pub const PREFERRED_LEADERS: KeywordDoc = KeywordDoc::new(
    "preferred-leaders",
    "each group's first replica leads whenever it is healthy, unless a balancer moves leaders",
);

/// The keyword, help text and example of each command that the `admin` module parses.
pub const COMMANDS: &[CommandDoc] = &[
    // Shards sent to the same group later wait too: the group adopts configurations in order, and
    // cannot move on to the next one while it awaits the paused shard.
    command_doc!(
        "pause-move",
        "pause a migration; under stop-copy the shard stays unavailable, as do shards sent to the \
         same group later",
        "pause-move s3"
    ),
    command_doc!("resume-move", "resume a paused migration", "resume-move s3"),
    command_doc!(
        "cancel-move",
        "cancel a migration, or move the shard back if the target already serves it",
        "cancel-move s3"
    ),
    command_doc!(
        "throttle-moves",
        "limit the migration bandwidth per node",
        "throttle-moves 200kB/s"
    ),
    command_doc!(
        "drain",
        "move all leaders and replicas off a node (a `shards` cluster requires balance \
         group-per-shard)",
        "drain n2"
    ),
    command_doc!("undrain", "allow replicas on a drained node again", "undrain n2"),
];

/// Events that `when` can wait for.
pub const EVENTS: &[KeywordDoc] = &[
    shared_keywords::LEADER,
    KeywordDoc::new("configured", "the controller commits a new configuration"),
    KeywordDoc::new("adopted", "a group adopts a new configuration"),
    KeywordDoc::new("shard-sent", "the source starts sending a shard"),
    KeywordDoc::new("shard-installed", "the target installs a shard and starts serving it"),
    KeywordDoc::new("checksum-mismatch", "checksum verification fails and the copy restarts"),
    KeywordDoc::new("move-cancelled", "a migration is cancelled and the source keeps the shard"),
    KeywordDoc::new("shard-deleted", "the source deletes a migrated shard"),
];

pub const SHARD_MOVES: MetricDoc = MetricDoc::count(
    "shard-moves",
    "completed shard migrations",
    "{subject} completed {count} shard move[s]",
);
pub const SHARD_DOWNTIME: MetricDoc = MetricDoc::time(
    "shard-downtime",
    "longest time that a migrating shard was unavailable",
    "the longest outage of a moving shard lasted {value}",
);
pub const COLLECTED_VERSIONS: MetricDoc = MetricDoc::count(
    "collected-versions",
    "MVCC versions removed by garbage collection",
    "garbage collection removed {count} version[s]",
);
