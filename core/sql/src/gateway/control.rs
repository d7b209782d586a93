//! Transaction control statements, and planning of `SELECT ... FOR UPDATE` and `FOR SHARE`.

use super::Gateway;
use super::change::Then;
use super::define::done;
use super::hold::Target;
use super::job::{Own, State};
use super::transaction::FAILED;
use crate::bind::Binder;
use crate::parse::ast::{
    self, Busy, Expr, ExprKind, Item, Locking, Name, Part, Query, SourceKind, Strength,
};
use crate::parse::statement::{Control, Statement};
use crate::problem::{Outcome, Problem};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub(super) struct Lock {
    pub(super) targets: Vec<Target>,
    pub(super) busy: Busy,
    /// Output column names, without the appended row IDs.
    pub(super) names: Vec<String>,
    /// OFFSET and LIMIT count only rows that were locked.
    pub(super) skip: u64,
    pub(super) most: Option<u64>,
    /// Set when the query has no ORDER BY.
    pub(super) sorts: bool,
}

impl Gateway {
    /// Starts a transaction control statement. Also returns the transaction that it commits or
    /// prepares, if any.
    pub(super) fn control(
        &mut self,
        session: u32,
        control: &Control,
    ) -> Outcome<(State, Option<Own>)> {
        let shards = self.settings.shards;
        let open = self.transactions.sessions.get(&session).copied();
        let own = open.and_then(|number| self.transactions.open.get_mut(&number));
        let failed = own.as_ref().is_some_and(|own| own.failed);
        let ends = matches!(
            control,
            Control::Commit | Control::Rollback | Control::Back(_) | Control::Prepare(_)
        );
        if failed && !ends {
            return Err(Problem::new(FAILED));
        }
        let state = match (control, open) {
            (Control::Begin(modes), None) => {
                let number = self.transactions.begin(*modes, shards);
                self.transactions.sessions.insert(session, number);
                done("BEGIN")
            }
            // PostgreSQL only warns in these two cases.
            (Control::Begin(_), Some(_)) => done("BEGIN"),
            (Control::Set(_), None) => done("SET"),
            (Control::Set(modes), Some(_)) => {
                if let Some(own) = own {
                    let writes =
                        modes.read_only == Some(false) && own.modes.read_only == Some(true);
                    let early = [
                        (modes.level.is_some(), "ISOLATION LEVEL"),
                        (modes.deferrable.is_some(), "DEFERRABLE"),
                        (writes, "READ WRITE"),
                    ];
                    if let Some((_, what)) = early.iter().find(|it| it.0 && own.snapshot.is_some())
                    {
                        own.failed = true;
                        let message =
                            format!("SET TRANSACTION {what} must be called before any query");
                        return Err(Problem::new(message));
                    }
                    own.modes.deferrable = modes.deferrable.or(own.modes.deferrable);
                    own.modes.level = modes.level.or(own.modes.level);
                    own.modes.read_only = modes.read_only.or(own.modes.read_only);
                }
                done("SET")
            }
            (Control::Commit, Some(number)) if !failed => {
                let own = Own { number, alone: true };
                return Ok((done("COMMIT"), Some(own)));
            }
            (Control::Prepare(name), Some(number)) if !failed => {
                let state = State::Tell(self.prepares(number), State::Detach(name.clone()).into());
                return Ok((state, Some(Own { number, alone: true })));
            }
            (Control::Finish(name, commits), None) => return self.finish(name, *commits),
            (Control::Finish(..), Some(number)) => {
                self.transactions.fail(number);
                return Err(Problem::new("this cannot run inside a transaction block"));
            }
            (Control::Commit, None) => done("COMMIT"),
            (Control::Commit | Control::Rollback | Control::Prepare(_), Some(number)) => {
                self.transactions.abort(number);
                done("ROLLBACK")
            }
            (Control::Rollback | Control::Prepare(_), None) => done("ROLLBACK"),
            (Control::Mark(_), None) => return Err(outside("SAVEPOINT")),
            (Control::Release(_), None) => return Err(outside("RELEASE SAVEPOINT")),
            (Control::Back(_), None) => return Err(outside("ROLLBACK TO SAVEPOINT")),
            (Control::Mark(name), Some(number)) => {
                self.transactions.mark(number, &name.text);
                done("SAVEPOINT")
            }
            (Control::Release(name), Some(number)) => {
                self.transactions.point(number, &name.text, false)?;
                done("RELEASE")
            }
            (Control::Back(name), Some(number)) => {
                self.transactions.point(number, &name.text, true)?;
                done("ROLLBACK")
            }
        };
        Ok((state, None))
    }

    /// Rejects any statement in a failed transaction, and writes in a read-only one.
    pub(super) fn forbidden(&self, number: u64, statement: &Statement) -> Outcome<()> {
        let Some(own) = self.transactions.open.get(&number) else { return Ok(()) };
        if own.failed {
            return Err(Problem::new(FAILED));
        }
        let verb = match statement {
            Statement::Insert(_) => "INSERT",
            Statement::Update(_) => "UPDATE",
            Statement::Delete(_) => "DELETE",
            Statement::Query(query) if !query.locks.is_empty() => "SELECT FOR UPDATE",
            _ => return Ok(()),
        };
        if own.modes.read_only == Some(true) {
            let message = format!("cannot execute {verb} in a read-only transaction");
            return Err(Problem::new(message));
        }
        Ok(())
    }

    /// Appends the row IDs of the locked tables to the select list, and defers OFFSET and LIMIT
    /// until after locking.
    pub(super) fn locking(&mut self, query: &Query) -> Outcome<State> {
        let Some(first) = query.locks.first() else { return self.query(query, None) };
        let Part::Select(select) = &query.first else {
            return Err(Problem::at(first.span, "only rows of tables can be locked"));
        };
        let groups = !select.group.is_empty() || select.having.is_some() || select.distinct;
        if groups || !select.first_of.is_empty() || !query.rest.is_empty() {
            let message = "rows cannot be locked that are grouped, DISTINCT or of several queries";
            return Err(Problem::at(first.span, message));
        }
        let (mut select, mut targets, mut busy) = (select.clone(), Vec::new(), Busy::Wait);
        let tables = sources(&select.from).into_iter().filter_map(|source| {
            let SourceKind::Named(table) = &source.kind else { return None };
            let named = query.with.iter().any(|with| with.name.text == table.text);
            let known = self.catalog.tables.get(&table.text).filter(|_| !named)?;
            Some((source.alias.clone().unwrap_or_else(|| table.clone()), known.name.clone()))
        });
        let tables: Vec<(Name, String)> = tables.collect();
        for lock in &query.locks {
            if let Some(name) =
                lock.of.iter().find(|of| !tables.iter().any(|it| it.0.text == of.text))
            {
                let message = format!("there is no table {} in this query", name.text);
                return Err(Problem::at(name.span, message));
            }
            if lock.busy != Busy::Wait {
                busy = lock.busy;
            }
        }
        let mut numbers = Vec::new();
        for (name, table) in &tables {
            let Some(strength) = strength(&query.locks, name) else { continue };
            let column = Name { text: "rowid".into(), span: name.span };
            let kind = ExprKind::Column(Some(name.clone()), column);
            numbers.push(Item::Expr(Expr { kind, span: name.span, height: 1 }, None));
            targets.push(Target { table: table.as_str().into(), at: 0, strength });
        }
        select.items.append(&mut numbers);
        let mut binder = Binder::new(&self.catalog, self.settings.dialect);
        let most = binder.amount(query.limit.as_ref())?;
        let skip = binder.amount(query.offset.as_ref())?.unwrap_or(0);
        let whole = Query {
            first: Part::Select(select),
            limit: None,
            offset: None,
            locks: Vec::new(),
            ..query.clone()
        };
        let mut bound = binder.bind(&whole)?;
        let shown = bound.names.len() - targets.len();
        bound.names.truncate(shown);
        targets.iter_mut().zip(shown..).for_each(|(target, at)| target.at = at);
        let read = self.read(bound.plan, &binder.columns, false)?;
        let lock =
            Lock { targets, busy, names: bound.names, skip, most, sorts: query.order.is_empty() };
        Ok(State::Read(read.into(), Then::Lock(lock.into())))
    }
}

fn outside(what: &str) -> Problem {
    Problem::new(format!("{what} can only be used in transaction blocks"))
}

/// Returns the strongest lock that any locking clause requests on a table.
fn strength(locks: &[Locking], name: &Name) -> Option<Strength> {
    let meant =
        |lock: &&Locking| lock.of.is_empty() || lock.of.iter().any(|of| of.text == name.text);
    locks.iter().filter(meant).map(|lock| lock.strength).max()
}

/// Flattens a FROM clause, including nested joins.
fn sources(from: &[ast::From]) -> Vec<&ast::Source> {
    let mut all = Vec::new();
    for from in from {
        for source in core::iter::once(&from.first).chain(from.joins.iter().map(|it| &it.source)) {
            match &source.kind {
                SourceKind::Joined(inner) => all.extend(sources(core::slice::from_ref(inner))),
                _ => all.push(source),
            }
        }
    }
    all
}
