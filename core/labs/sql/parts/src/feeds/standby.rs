//! A standby is an asynchronous copy of a table that takes over when the table is lost.
//!
//! A worker follows the source's change feed, and `copier` applies each batch to the copy. Writes
//! to the source do not wait for the copy, so the latest of them can be lost when `failover`
//! promotes it. This module parses the command and starts those pieces, and `standby_observer`
//! checks the copy.
//!
//! For example, if the cursor is at timestamp 10 when the source is lost, the promoted copy has a
//! write that committed at 9, but lacks one that committed at 12.
//!
//! The parent module defines *source*, *batch* and *cursor*.

use super::copier::Copier;
use super::failover::{Follower, Monitor};
use super::pipeline::{CursorSaving, Pipeline};
use super::standby_observer::StandbyObserver;
use super::subscription::{self, Subscription};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, OptionHelp, option_help};
use crate::shape::identifier;
use crate::{
    ClusterOptions, Deployment, Footprint, Impact, ImpactKind, Observer, Part, PartContext,
    PartKind, PartSpec, parse_quoted_sql, unhandled_option,
};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::{format, vec};
use shardlab_base::text::{InvariantDoc, KeywordDoc, MetricDoc, ParseResult, Reader};
use shardlab_base::{Duration, command_doc};
use shardlab_runtime::concat_keywords;
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::catalog::Catalog;

pub(super) const INVARIANT: &str = "consistent-standby";
const DEFAULT_PROMOTE_AFTER: Duration = Duration::seconds(1);

const OWN_OPTIONS: &[OptionHelp] = &[
    option_help!(
        "into",
        "an empty table with the same columns, placed on other shards",
        "into posts_copy"
    ),
    option_help!("promote-after", "how long the source must be unavailable", "promote-after 1s"),
    option_help!(
        "probe",
        "the health check of the source",
        "probe \"select 1 from posts where id = 1\""
    ),
];

const OPTIONS: &[OptionHelp] = concat_keywords!(subscription::OPTIONS, OWN_OPTIONS);

pub(crate) const KIND: PartKind = PartKind {
    command: command_doc!(
        "standby",
        "copies a table asynchronously, and fails over to the copy",
        "standby spare, from posts, into posts_copy"
    ),
    title: "Standby",
    example: "standby spare, from posts, into posts_copy",
    requires: "1 worker",
    background_work: BackgroundWork::Backlog("consumer-backlog"),
    options: OPTIONS,
    metrics: &[
        MetricDoc::count(
            "standby-promotions",
            "standbys that have replaced their source",
            "{count} [standby was|standbys were] promoted",
        ),
        MetricDoc::count(
            "standby-lost-writes",
            "acknowledged transactions that a promoted standby lacks",
            "the promoted standby lacked {count} acknowledged write[s]",
        ),
        MetricDoc::time(
            "standby-recovery-time",
            "time from the source's last answered probe to the first write on its promoted standby",
            "failing over to the standby took {value}",
        ),
    ],
    invariants: &[InvariantDoc {
        keyword: INVARIANT,
        help: "apart from writes after its promotion, a standby equals its source as of its cursor",
        held: "the standby was an exact copy of an earlier state",
        violated: "the standby diverged from its source",
    }],
    events: &[KeywordDoc::new("standby-promoted", "a standby replaces its source table")],
    bugs: &[BugDoc {
        bug: PartBug::StandbySkipsDeletes,
        keyword: "standby-skips-deletes",
        help: "a standby copies inserts and updates, but not deletions",
    }],
    parse: parse_standby,
};

/// The settings of a `standby` command.
#[derive(Debug)]
pub(super) struct Standby {
    pub(super) subscription: Subscription,
    /// The table that receives the rows, and that replaces the source after a promotion.
    pub(super) copy: String,
    /// The query whose answer shows that the source is available.
    pub(super) probe: String,
    /// How long the cursor must answer while the probe does not, before the copy is promoted.
    pub(super) promote_after: Duration,
}

fn parse_standby(name: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut copy = None;
    let mut probe = None;
    let mut promote_after = DEFAULT_PROMOTE_AFTER;
    let subscription = Subscription::parse(name, reader, OPTIONS, |option, reader| {
        match option {
            "into" => copy = Some(reader.word("a table")?.to_lowercase()),
            "probe" => probe = Some(String::from(&*parse_quoted_sql(reader)?)),
            "promote-after" => promote_after = reader.interval("a failure detection timeout")?,
            other => return unhandled_option(other, reader),
        }
        Ok(())
    })?;
    let Some(copy) = copy.filter(|copy| *copy != subscription.source) else {
        return reader.fail("a standby needs a second table, as in `into posts_copy`".into());
    };
    let probe = probe
        .unwrap_or_else(|| format!("select 1 from {} limit 1", identifier(&subscription.source)));
    Ok(Rc::new(Standby { subscription, copy, probe, promote_after }))
}

impl PartSpec for Standby {
    fn footprint<'a>(&'a self, _: &'a str) -> Footprint<'a> {
        let source = &self.subscription.source;
        Footprint {
            source_table: source,
            written_table: Some(&self.copy),
            replaces_source_after: Some(self.promote_after),
            private_relations: self.subscription.private_relations().into(),
            placed_tables: vec![
                source.clone(),
                self.copy.clone(),
                self.subscription.cursor_table_name(),
            ],
            ..Footprint::default()
        }
    }

    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        if cluster.groups == 1 {
            return Some("a standby would fail together with its source; use `2 groups`".into());
        }
        if cluster.follow_the_sun.is_some() {
            return Some("`follow-the-sun` could move a standby to its source's machine".into());
        }
        self.subscription.misconfiguration(cluster)
    }

    fn conflict(&self, other: &Deployment) -> Option<&'static str> {
        if other.is("migrate-column", &self.subscription.source) {
            return Some("the standby's copy would lack the new column");
        }
        if let Some(other_source) = other.footprint().copied_table() {
            if other_source == self.subscription.source {
                return Some("both would be promoted, and one would lack the writes to the other");
            }
            // Redirections are not transitive: a statement passes each standby only once, and the
            // observers of other parts follow a table only to its own copy.
            if other_source == self.copy {
                return Some("the copy of one standby cannot be the source of another");
            }
            if other.footprint().written_table == Some(self.copy.as_str()) {
                return Some("the two would overwrite each other's rows in the copy");
            }
        }
        self.subscription.conflict(other)
    }

    fn is_broken_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        let source = &self.subscription.source;
        let is_on_copy = impact.relation == self.copy;
        let stops_copier = match (impact.kind, &impact.column) {
            (ImpactKind::DropPrimaryKey | ImpactKind::RemovePartition, _) => {
                impact.relation == *source
            }
            (ImpactKind::Drop | ImpactKind::Rename, None) => is_on_copy,
            // A column must be dropped from the source first.
            (ImpactKind::Drop, Some(column)) if is_on_copy => {
                catalog.table(source).is_some_and(|source| source.column_position(column).is_some())
            }
            _ => false,
        };
        stops_copier || self.subscription.is_broken_by(impact)
    }

    fn is_blocked_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        impact.renames_table(&self.subscription.source) || self.is_broken_by(impact, catalog)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if cx.is_client() {
            return Some(Box::new(Monitor::start(self, cx)));
        }
        let skips_deletes = cx.config.has_bug(PartBug::StandbySkipsDeletes);
        let copier = Rc::new(Copier { table: self.copy.clone(), skips_deletes });
        let saving = CursorSaving::WithEffects;
        let pipeline =
            cx.is_worker().then(|| Pipeline::start(&self.subscription, copier, saving, cx));
        Some(Box::new(Follower::new(self, pipeline)))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(StandbyObserver::new(&self))
    }
}
