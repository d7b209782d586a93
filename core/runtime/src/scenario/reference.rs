//! The language reference: every keyword with a description and an example.
//!
//! Each chapter is a `ReferenceSection`. The descriptions come from the keyword tables that the
//! parser uses, in [`super::keywords`] and in the labs. The chapters on options, events, invariants
//! and metrics are generated from those tables alone. The runtime's own statements need a
//! hand-written example, so a new one must also be added to a chapter below.

use super::keywords::{
    DISK_OPTIONS, KeywordDoc, NEMESIS_FAULTS, NODE_OPTIONS, OPERATIONS, TRAFFIC_OPTIONS, events,
    invariants, metrics, statement_keywords,
};
use crate::lab::Registry;
use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{
    CommandDoc, KeywordEntry, KeywordExample, MetricDoc, ReferenceEntry, ReferenceSection,
};

/// Titles and entries of the chapters that precede "Clusters", whose entries the labs supply.
const CHAPTERS_BEFORE_CLUSTERS: &[(&str, &[KeywordExample])] = &[
    (
        "Scenario settings",
        &[
            KeywordExample::new("title", "title    Node crash"),
            KeywordExample::new("summary", "summary  One of four nodes on a ring crashes."),
            KeywordExample::new("tags", "tags     ring, crash"),
            KeywordExample::new("seed", "seed     7"),
            KeywordExample::new("end", "end      20s"),
            KeywordExample::new("scale", "scale    1000x \"a million users\", throughput"),
            KeywordExample::new("vary", "vary     nodes 2 4 8"),
            KeywordExample::new("before", "before   network latency 1ms"),
            KeywordExample::new("what-if", "what-if  network latency 40ms"),
            KeywordExample::new("compare", "compare  until 30s"),
        ],
    ),
    (
        "Hardware and topology",
        &[
            KeywordExample::new("network", "network  latency 1ms..3ms, bandwidth 5MB/s, loss 1%"),
            KeywordExample::new("link", "link     n1 -> n2 latency 40ms"),
            KeywordExample::new("disk", "disk     write 200us, sync 2ms, size 10MB"),
            KeywordExample::new("node", "node     message 50us, entry 5us, nic 10MB/s"),
            KeywordExample::new("clock", "clock    n1 drift 2%"),
            KeywordExample::new("group", "group    left: n1 n2"),
            KeywordExample::new("rack", "rack     r1: n1 n2"),
            KeywordExample::new("region", "region   eu: n1 n2"),
        ],
    ),
];

const CHAPTERS_AFTER_CLUSTERS: &[(&str, &[KeywordExample])] = &[
    (
        "Keys and clients",
        &[
            KeywordExample::new("load", "load     10000 keys \"user:{n}\", values 500B"),
            KeywordExample::new("traffic", "traffic  c: 100/s, 80% get 20% put, keys zipf 1.0"),
            KeywordExample::new("change-traffic", "at 5s    change-traffic c: 500/s"),
            KeywordExample::new("change-rate", "at 5s    change-rate 200/s"),
            KeywordExample::new("stop-traffic", "at 10s   stop-traffic c"),
        ],
    ),
    (
        "Timing",
        &[
            KeywordExample::new("at", "at 2s    crash n2"),
            KeywordExample::new("every", "every 500ms from 1s until 5s  c1: put x 1"),
            KeywordExample::new("after", "after 1s restart n2"),
            KeywordExample::new("when", "when n2 crashed  caption \"n2 is down.\""),
        ],
    ),
    (
        "Faults",
        &[
            KeywordExample::new("crash", "at 2s    crash n2"),
            KeywordExample::new("restart", "at 4s    restart n2"),
            KeywordExample::new("pause", "at 2s    pause n2"),
            KeywordExample::new("resume", "at 3s    resume n2"),
            KeywordExample::new("wipe", "at 2s    wipe n2"),
            KeywordExample::new("corrupt", "at 2s    corrupt n2"),
            KeywordExample::new("tear", "at 2s    tear n2"),
            KeywordExample::new("skew", "at 2s    skew n2 40ms"),
            KeywordExample::new("drift", "at 2s    drift n2 5%"),
            KeywordExample::new("partition", "at 2s    partition n1 n2 | n3 n4"),
            KeywordExample::new("heal", "at 4s    heal"),
            KeywordExample::new("slow", "at 2s    slow n2 10x"),
            KeywordExample::new("lose", "at 2s    lose 5%"),
            KeywordExample::new("duplicate", "at 2s    duplicate 5%"),
            KeywordExample::new("reorder", "at 2s    reorder 5%"),
            KeywordExample::new("drop", "at 2s    drop n1 -> n2"),
            KeywordExample::new("delay", "at 2s    delay n1 -> n2 by 50ms"),
            KeywordExample::new(
                "nemesis",
                "nemesis  crash partition slow, every 1s..3s, lasting 500ms..2s, until 15s",
            ),
            KeywordExample::new("bug", "bug      early-ack"),
        ],
    ),
    (
        "Membership and partitioning",
        &[
            KeywordExample::new("join", "at 1s    join n5"),
            KeywordExample::new("leave", "at 1s    leave n2"),
            KeywordExample::new("weight", "at 1s    weight n1 2"),
            KeywordExample::new("split", "at 1s    split \"m\""),
            KeywordExample::new("merge", "at 2s    merge \"m\""),
            KeywordExample::new("move", "at 1s    move \"user:7\" to n2"),
        ],
    ),
    (
        "Captions, stopping and expectations",
        &[
            KeywordExample::new("caption", "at 1s    caption \"Now look at n2.\""),
            KeywordExample::new("stop", "at 9s    stop"),
            KeywordExample::new("expect", "expect   lost = 0"),
            KeywordExample::new(
                "evidence",
                "evidence \"Keys lost\" lost, at 2s, view nodes, node n2",
            ),
        ],
    ),
];

/// Follows the help text of a metric that is read from a histogram, whose buckets round values up.
const HISTOGRAM_NOTE: &str = "; histogram estimate, up to 3.1% too high";

/// All chapters in reading order.
#[must_use]
pub fn reference(labs: Registry) -> Vec<ReferenceSection> {
    // The statements that have examples in the tables above, or in those of the labs.
    let cluster_examples = Vec::from_iter(labs.keywords(|lab| lab.examples));
    let mut sections = CHAPTERS_BEFORE_CLUSTERS.to_vec();
    sections.push(("Clusters", cluster_examples.as_slice()));
    sections.extend(labs.declarations().map(|info| (info.title, info.examples)));
    sections.extend_from_slice(CHAPTERS_AFTER_CLUSTERS);
    let mut chapters: Vec<ReferenceSection> =
        sections.iter().map(|(title, lines)| statement_chapter(labs, title, lines)).collect();
    chapters.push(ReferenceSection::new(
        "Client operations",
        OPERATIONS,
        |KeywordDoc { keyword, .. }| {
            let arguments = match keyword {
                "put" => " 1",
                "cas" => " 1 2",
                "scan" => " 10",
                "append" => " a",
                _ => "",
            };
            format!("at 1s    c1: {keyword} x{arguments}")
        },
    ));
    let commands = labs.distinct_keywords(|lab| lab.commands).map(command_entry);
    chapters.push(ReferenceSection { title: "Lab-specific commands", entries: commands.collect() });
    chapters.retain(|chapter: &ReferenceSection| !chapter.entries.is_empty());
    chapters.extend(labs.reference_sections());
    // The remaining chapters build a statement around each keyword or its example.
    let mut add_chapter =
        |title, keywords: &[KeywordDoc], example: &dyn Fn(KeywordDoc) -> String| {
            chapters.push(ReferenceSection::new(title, keywords, example));
        };
    add_chapter("Traffic options", TRAFFIC_OPTIONS, &|doc| format!("traffic  c: {}", doc.example));
    add_chapter("Disk options", DISK_OPTIONS, &|doc| format!("disk     {}", doc.example));
    add_chapter("Node options", NODE_OPTIONS, &|doc| format!("node     {}", doc.example));
    add_chapter("Nemesis faults", NEMESIS_FAULTS, &|KeywordDoc { keyword, .. }| {
        format!("nemesis  {keyword}, every 1s..3s, lasting 500ms..2s, until 15s")
    });
    let bugs: Vec<_> = labs.bugs().collect();
    add_chapter("Planted bugs", &bugs, &|KeywordDoc { keyword, .. }| format!("bug      {keyword}"));
    add_chapter(
        "Trigger events",
        &Vec::from_iter(events(labs)),
        &|KeywordDoc { keyword, .. }| format!("when {keyword}  caption \"{keyword}\""),
    );
    let invariants = Vec::from_iter(invariants(labs).map(KeywordEntry::keyword_doc));
    add_chapter("Invariants", &invariants, &|KeywordDoc { keyword, .. }| {
        format!("expect   {keyword}")
    });
    let entries = metrics(labs).map(metric_entry).collect();
    chapters.push(ReferenceSection { title: "Metrics", entries });
    chapters
}

/// Entries whose keyword, description, example or chapter title contains `query`.
#[must_use]
pub fn search_reference(labs: Registry, query: &str) -> Vec<ReferenceSection> {
    let query = query.trim().to_ascii_lowercase();
    let matches_query = |text: &str| text.to_ascii_lowercase().contains(&query);
    let mut chapters = reference(labs);
    for chapter in &mut chapters {
        if !matches_query(chapter.title) {
            let entry_matches = |entry: &ReferenceEntry| {
                matches_query(entry.keyword)
                    || matches_query(&entry.description)
                    || matches_query(&entry.example)
            };
            chapter.entries.retain(entry_matches);
        }
    }
    chapters.retain(|chapter| !chapter.entries.is_empty());
    chapters
}

fn statement_chapter(
    labs: Registry,
    title: &'static str,
    lines: &[KeywordExample],
) -> ReferenceSection {
    let to_entry = |&KeywordExample { keyword, line }| {
        let doc = statement_keywords(labs).find(|doc| doc.keyword == keyword);
        let description = doc.map_or("", |doc| doc.description);
        ReferenceEntry { keyword, description: description.into(), example: line.to_owned() }
    };
    ReferenceSection { title, entries: lines.iter().map(to_entry).collect() }
}

fn command_entry(command: CommandDoc) -> ReferenceEntry {
    ReferenceEntry {
        keyword: command.keyword,
        description: command.description.into(),
        example: format!("at 1s    {}", command.example),
    }
}

fn metric_entry(metric: MetricDoc) -> ReferenceEntry {
    let note = if metric.is_histogram_estimate { HISTOGRAM_NOTE } else { "" };
    ReferenceEntry {
        keyword: metric.keyword,
        description: format!("{}{note}", metric.help),
        example: format!("expect   {} {}", metric.keyword, metric.example),
    }
}
