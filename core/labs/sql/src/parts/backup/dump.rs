//! Reads the shards in turn. An error loses the snapshot, so the backup starts over.

use super::{Backup, Dump, Event, select_all};
use crate::bugs::Bug;
use crate::parts::padding::stored_rows;
use crate::parts::{Part, PartContext, PartResult, is_transient};
use alloc::rc::Rc;
use alloc::vec::Vec;
use alloc::{format, vec};
use shardlab_sql::{SqlError, SqlState};

/// Identifies the only session, statement and timer.
const TOKEN: u64 = 0;

#[derive(Clone, Copy, Debug)]
enum Phase {
    Begin,
    /// Reads the table at this position from the current shard.
    Read(usize),
    /// Ends the transaction, and begins another after a delay.
    Rollback {
        has_failed: bool,
    },
    Finish,
}

#[derive(Clone, Debug)]
pub(super) struct Dumper {
    spec: Rc<Backup>,
    phase: Phase,
    shard: usize,
    dump: Dump,
}

impl Dumper {
    pub(super) fn start(spec: Rc<Backup>, cx: &mut PartContext<'_, '_>) -> Self {
        let mut dumper = Self { spec, phase: Phase::Begin, shard: 0, dump: Dump::new() };
        dumper.enter(Phase::Begin, cx);
        dumper
    }

    fn enter(&mut self, phase: Phase, cx: &mut PartContext<'_, '_>) {
        self.phase = phase;
        if matches!(phase, Phase::Begin) && self.shard == 0 {
            self.dump = vec![Vec::new(); self.spec.tables.len()];
            cx.trace(Event::Started);
        }
        let sql = match phase {
            Phase::Begin if cx.config.has_bug(Bug::BackupReadCommitted) => "begin".into(),
            Phase::Begin => "begin isolation level repeatable read, read only".into(),
            Phase::Read(table) => {
                format!("on shard s{} {}", self.shard, select_all(&self.spec.tables[table]))
            }
            Phase::Rollback { .. } | Phase::Finish => "rollback".into(),
        };
        cx.execute(0, sql, TOKEN);
    }

    fn finish_table(&mut self, table: usize, cx: &mut PartContext<'_, '_>) {
        if table + 1 < self.spec.tables.len() {
            return self.enter(Phase::Read(table + 1), cx);
        }
        cx.trace(Event::Copied { shard: self.shard, keeps_snapshot: !self.spec.per_shard });
        self.shard += 1;
        if self.spec.per_shard {
            return self.enter(Phase::Rollback { has_failed: false }, cx);
        }
        self.phase = Phase::Read(0);
        cx.set_timer(TOKEN, self.spec.stagger);
    }

    fn on_error(&mut self, error: &SqlError, cx: &mut PartContext<'_, '_>) {
        // Resharding changes the number of shards, so the backup reads until it runs out of them.
        if error.state == SqlState::UndefinedObject {
            cx.trace(Event::Completed(core::mem::take(&mut self.dump), cx.config.budget));
            return self.enter(Phase::Finish, cx);
        }
        cx.trace(Event::Abandoned);
        if error.state == SqlState::UndefinedTable || is_transient(error) {
            self.shard = 0;
            return self.enter(Phase::Rollback { has_failed: true }, cx);
        }
        cx.report_error(format!("the backup failed: {}", error.message));
        self.enter(Phase::Finish, cx);
    }
}

impl Part for Dumper {
    fn on_result(&mut self, _: u64, result: PartResult, cx: &mut PartContext<'_, '_>) {
        match (self.phase, result) {
            (Phase::Finish, _) => {}
            (Phase::Rollback { has_failed }, _) => {
                self.phase = Phase::Begin;
                cx.set_timer(TOKEN, if has_failed { cx.config.tick() } else { self.spec.stagger });
            }
            (_, Err(error)) => self.on_error(&error, cx),
            (Phase::Begin, Ok(_)) => self.enter(Phase::Read(0), cx),
            (Phase::Read(table), Ok(reply)) => {
                self.dump[table].extend(stored_rows(&reply));
                self.finish_table(table, cx);
            }
        }
    }

    fn on_timer(&mut self, _: u64, cx: &mut PartContext<'_, '_>) {
        self.enter(self.phase, cx);
    }
}
