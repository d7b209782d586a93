//! The commands `detect`, `salt` and `copy`, with their options, metrics, invariants and events.
//!
//! Completion, the reference and the settings form are generated from these
//! descriptions. All three commands are parsed into a `HotSpec`, each with its own `Mode`.
//!
//! The lab merges the lists of all parts, so a shared keyword is declared only once: `switch-time`
//! and `hot-key-switched` also apply to `copy`. The example in `command` shows typical options for
//! the help, whereas `example` is the shortest valid command.

use super::{HotSpec, Mode};
use crate::PartKind;
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, OptionHelp, option_help};
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc};
use shardlab_runtime::lab::BugDoc;

const THRESHOLD: OptionHelp = option_help!(
    "threshold",
    "a key is hot at this multiple of the other keys' mean request rate",
    "threshold 5x"
);
const WINDOW: OptionHelp =
    option_help!("window", "the period over which requests are counted", "window 250ms");
const KEY: OptionHelp =
    option_help!("key", "a key that is known to be hot, which turns detection off", "key 1");

pub(crate) const DETECT: PartKind = PartKind {
    command: command_doc!(
        "detect",
        "report the hot keys of a table on each shard",
        "detect posts, threshold 5x"
    ),
    title: "Hot key detector",
    example: "detect posts",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[THRESHOLD, WINDOW],
    metrics: &[MetricDoc::count(
        "hot-keys",
        "number of distinct keys that were reported as hot",
        "{subject} found {count} hot key[s]",
    )],
    invariants: &[InvariantDoc {
        keyword: "accurate-detection",
        help: "the keys reported as hot agree with exact request counts",
        held: "the detector agreed with exact counts",
        violated: "the detector misjudged a key ({value})",
    }],
    events: &[KeywordDoc::new("hot-key-detected", "a key has crossed the detection threshold")],
    bugs: &[BugDoc {
        bug: PartBug::IgnoreSketchError,
        keyword: "ignore-sketch-error",
        help: "the hot key detector takes the overestimates of its sketch for exact counts",
    }],
    parse: |table, reader| HotSpec::parse(Mode::Detect, table, reader),
};

pub(crate) const SALT: PartKind = PartKind {
    command: command_doc!(
        "salt",
        "spread the increments of hot keys over sub-keys, which reads add up",
        "salt posts, ways 8"
    ),
    title: "Key salting",
    example: "salt posts",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("ways", "sub-keys per hot key", "ways 8"),
        option_help!(
            "counter",
            "the column to salt, by default the first to be incremented",
            "counter likes"
        ),
        KEY,
        THRESHOLD,
        WINDOW,
    ],
    metrics: &[
        MetricDoc::count(
            "salted-writes",
            "number of increments that went to a sub-key",
            "{count} increment[s] went to sub-keys",
        ),
        MetricDoc::count(
            "merged-reads",
            "number of reads that added up sub-keys",
            "{count} read[s] had to add up sub-keys",
        ),
        MetricDoc::time(
            "switch-time",
            "the longest time from choosing a hot key until it was salted or copied",
            "switching a hot key took {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "exact-counters",
        help: "salting loses no acknowledged increment and applies none twice, and reads return \
               the whole count",
        held: "salting lost no increment",
        violated: "a salted counter was wrong ({value})",
    }],
    events: &[KeywordDoc::new(
        "hot-key-switched",
        "a hot key has begun to use its sub-keys or copies",
    )],
    bugs: &[
        BugDoc {
            bug: PartBug::SaltBeforeSubKeys,
            keyword: "salt-before-sub-keys",
            help: "increments go to sub-keys that do not exist yet, and are acknowledged",
        },
        BugDoc {
            bug: PartBug::MergeSkipsSubKey,
            keyword: "merge-skips-sub-key",
            help: "a read of a salted counter omits the last sub-key",
        },
    ],
    parse: |table, reader| HotSpec::parse(Mode::Salt, table, reader),
};

pub(crate) const COPY: PartKind = PartKind {
    command: command_doc!(
        "copy",
        "copy the hot rows of a table to every shard, to spread their reads",
        "copy posts, key 1"
    ),
    title: "Hot row copies",
    example: "copy posts",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[KEY, THRESHOLD, WINDOW],
    metrics: &[
        MetricDoc::count(
            "copy-reads",
            "number of reads that a copy of a hot row served",
            "copies served {count} read[s]",
        ),
        MetricDoc::count(
            "copy-writes",
            "number of row writes, over all shards, that maintained copies of hot rows",
            "keeping the copies current took {count} row write[s]",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: "identical-copies",
        help: "after every commit, the copies of a hot row equal the original",
        held: "every copy matched its original row",
        violated: "a copy differed from its original row ({value})",
    }],
    events: &[],
    bugs: &[
        BugDoc {
            bug: PartBug::CopyWithoutDualWrite,
            keyword: "copy-without-dual-write",
            help: "writes ignore the copies of a hot row while these are being created",
        },
        BugDoc {
            bug: PartBug::AdmitHarmfulDdl,
            keyword: "admit-harmful-ddl",
            help: "a schema change is not refused although it breaks a part, such as the copies of a hot row",
        },
    ],
    parse: |table, reader| HotSpec::parse(Mode::Copy, table, reader),
};
