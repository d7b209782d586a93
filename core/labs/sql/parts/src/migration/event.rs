//! The messages and the trace events of a migration.
//!
//! The worker and `clients` exchange only `Deploy`, `Refused` and their echoes. Both record their
//! progress in the trace, from which the observer derives its metrics. The parent module defines
//! *release*.

use super::{Migration, Release, Step};
use crate::Payload;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use shardlab_sql::catalog::Catalog;
use shardlab_workload::Diversion;

/// Asks the clients to run a release. They echo it once no earlier release has a transaction open.
#[derive(Clone, Debug)]
pub(super) struct Deploy {
    pub release: Release,
    /// The schema for which the release is written. The clients otherwise learn of the new column
    /// only from a successful statement, and a dual write may need its type in order to succeed.
    pub catalog: Rc<Catalog>,
}

impl Payload for Deploy {
    fn kind(&self) -> &'static str {
        "deploy"
    }

    fn describe(&self) -> String {
        format!("the release that {}", self.release.behavior())
    }
}

/// Tells the clients that the migration will not begin, so its columns need no protection.
#[derive(Clone, Debug)]
pub(super) struct Refused;

impl Payload for Refused {
    fn kind(&self) -> &'static str {
        "deploy"
    }

    fn describe(&self) -> String {
        "no release, because the migration was refused".into()
    }
}

/// The trace event with which the clients begin to run a release.
#[derive(Debug)]
pub(crate) struct Released {
    pub(super) spec: Rc<Migration>,
    pub(super) release: Release,
}

impl Released {
    /// Warns the workload's audits that the old column no longer receives writes. `None` for the
    /// releases that still write it.
    pub(crate) fn diversion(&self) -> Option<Diversion> {
        (self.release == Release::StopOld).then(|| Diversion {
            table: self.spec.table.clone(),
            column: Some(self.spec.old.clone()),
            side_table: None,
            reason: "the audit reads a column that a migration has replaced",
        })
    }
}

impl Payload for Released {
    fn kind(&self) -> &'static str {
        "migration"
    }

    fn describe(&self) -> String {
        format!("now {}", self.release.behavior())
    }
}

/// A trace event from which the observer follows the migration's progress.
#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Started(Step),
    /// A restarted worker continues this step from its checkpoint, beginning at this shard.
    Resumed(Step, u64),
    Backfilled {
        shard: u64,
        rows: u64,
    },
    /// A statement of the migration has failed, and will be sent again.
    Retried,
    /// A statement of the application has failed, because the table lacked one of the two columns.
    MissingColumn,
}

impl Payload for Event {
    fn kind(&self) -> &'static str {
        match self {
            Self::Started(Step::Expand) => "expand-started",
            Self::Started(Step::Backfill) => "backfill-started",
            Self::Started(Step::Contract) => "contract-started",
            Self::Started(Step::Done) => "column-migrated",
            _ => "migration",
        }
    }

    fn describe(&self) -> String {
        match *self {
            Self::Started(Step::Done) => "completes the migration".into(),
            Self::Started(step) => format!("begins the {} step", step.name()),
            Self::Resumed(Step::Backfill, shard) => {
                format!("resumes the backfill step at s{shard}")
            }
            Self::Resumed(step, _) => format!("resumes the {} step", step.name()),
            Self::Backfilled { shard, rows } => {
                format!("backfills {} on s{shard}", shardlab_base::number::pluralize(rows, "row"))
            }
            Self::Retried => "will retry a statement of the migration".into(),
            Self::MissingColumn => "used a column that the table does not have".into(),
        }
    }
}
