//! The commands `detect`, `salt` and `copy`, with their options, metrics, invariants and events.
//!
//! Completion, the reference and the forms in the Build panel are generated from these
//! descriptions. All three commands are parsed into a `HotSpec`, each with its own `Mode`.

use super::{HotSpec, Mode};
use crate::PartKind;
use shardlab_base::text::KeywordDoc;

const THRESHOLD: KeywordDoc = (
    "threshold",
    "a key is hot at this multiple of the other keys' mean request rate: threshold 5x",
);
const WINDOW: KeywordDoc = ("window", "the period over which requests are counted: window 250ms");
const KEY: KeywordDoc = ("key", "a key that is known to be hot, which turns detection off: key 1");

pub(crate) const DETECT: PartKind = PartKind {
    command: ("detect", "report the hot keys of a table on each shard: detect posts, threshold 5x"),
    title: "Hot key detector",
    example: "detect posts",
    requires: "",
    options: &[THRESHOLD, WINDOW],
    metrics: &[("hot-keys", "number of distinct keys that were reported as hot")],
    duration_metrics: &[],
    invariants: &[(
        "accurate-detection",
        "the keys reported as hot agree with exact request counts",
    )],
    events: &[("hot-key-detected", "a key has crossed the detection threshold")],
    parse: |table, reader| HotSpec::parse(Mode::Detect, table, reader),
};

pub(crate) const SALT: PartKind = PartKind {
    command: (
        "salt",
        "spread the increments of hot keys over sub-keys, which reads add up: salt posts, ways 8",
    ),
    title: "Key salting",
    example: "salt posts",
    requires: "",
    options: &[
        ("ways", "sub-keys per hot key: ways 8"),
        ("counter", "the column to salt, by default the first to be incremented: counter likes"),
        KEY,
        THRESHOLD,
        WINDOW,
    ],
    metrics: &[
        ("salted-writes", "number of increments that went to a sub-key"),
        ("merged-reads", "number of reads that added up sub-keys"),
        ("switch-time", "the longest time from choosing a hot key until it was salted or copied"),
    ],
    duration_metrics: &["switch-time"],
    invariants: &[(
        "exact-counters",
        "salting loses no acknowledged increment and applies none twice, and reads return the whole count",
    )],
    events: &[("hot-key-switched", "a hot key has begun to use its sub-keys or copies")],
    parse: |table, reader| HotSpec::parse(Mode::Salt, table, reader),
};

pub(crate) const COPY: PartKind = PartKind {
    command: (
        "copy",
        "copy the hot rows of a table to every shard, to spread their reads: copy posts, key 1",
    ),
    title: "Hot row copies",
    example: "copy posts",
    requires: "",
    options: &[KEY, THRESHOLD, WINDOW],
    metrics: &[
        ("copy-reads", "number of reads that a copy of a hot row served"),
        (
            "copy-writes",
            "number of row writes, over all shards, that maintained copies of hot rows",
        ),
    ],
    duration_metrics: &[],
    invariants: &[(
        "identical-copies",
        "after every commit, the copies of a hot row equal the original",
    )],
    events: &[],
    parse: |table, reader| HotSpec::parse(Mode::Copy, table, reader),
};
