//! Routes each user's statements to the home region of the user's row, and moves the row after a
//! user who has settled elsewhere.
//!
//! If a table is sharded by region, a statement that names only a user must search every region.
//! This part remembers each user's home and adds it to the condition. For example, `where id = 7`
//! becomes `where region = 'eu' and id = 7`, which needs only the shard in `eu`.
//!
//! The directory of homes is only a cache, whose first guess is the region in which the user
//! appears. A statement that matches no row there is repeated everywhere, and the home is looked up
//! again in the background. A wrong entry therefore costs time, but does not hide the row.
//!
//! With `rehome-after 3`, the third consecutive request from one foreign region starts an UPDATE of
//! the home column. That column is the shard key, so the database moves the row.
//!
//! `observer` checks that no row is missed, with the help of `ownership` and `coverage`.
//!
//! The crate root defines *part*, *call*, *token* and `clients`. The `users` part tells which
//! region a statement comes from.

mod coverage;
mod observer;
mod ownership;

use super::shape::{Operation, identifier, literal};
use super::{Call, Observer, Part, PartContext, PartKind, PartResult, PartSpec, Sql};
use crate::bugs::PartBug;
use crate::kind::{BackgroundWork, option_help};
use crate::{ClusterOptions, Impact, ImpactKind, unhandled_option};
use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use observer::{HomeObserver, NotFound, Routed};
use shardlab_base::command_doc;
use shardlab_base::text::{InvariantDoc, MetricDoc, ParseResult, Reader};
use shardlab_runtime::lab::BugDoc;
use shardlab_sql::catalog::{Catalog, Table};
use shardlab_sql::value::Type;
use shardlab_sql::{Dialect, Reply, SqlState, Value};

/// The capacity of the directory. When it is full, the user with the lowest ID is forgotten.
const MAX_USERS: usize = 10_000;

pub(super) const KIND: PartKind = PartKind {
    command: command_doc!(
        "follow-user",
        "route by the home region of each user's row, and move the row after its user",
        "follow-user posts, rehome-after 3"
    ),
    title: "Follow the user",
    example: "follow-user posts, rehome-after 3",
    requires: "",
    background_work: BackgroundWork::None,
    options: &[
        option_help!("user-column", "unique column that identifies the user", "user-column id"),
        option_help!(
            "home-column",
            "shard key column that names the row's region",
            "home-column region"
        ),
        option_help!(
            "rehome-after",
            "consecutive requests from another region that move the row, by default never",
            "rehome-after 3"
        ),
    ],
    metrics: &[MetricDoc::count(
        "rehomed-rows",
        "rows of users that moved to another shard",
        "{count} row[s] moved to another region",
    )],
    invariants: &[InvariantDoc {
        keyword: "reachable-users",
        help: "a statement finds its user's row, wherever that has moved",
        held: "every user's row was found",
        violated: "a statement missed its user's row",
    }],
    events: &[],
    bugs: &[BugDoc {
        bug: PartBug::TrustCachedHome,
        keyword: "trust-cached-home",
        help: "a user who is not in the presumed home region is not looked for elsewhere",
    }],
    parse,
};

/// The settings of a `follow-user` command.
#[derive(Debug)]
struct FollowSpec {
    table: Rc<str>,
    user_column: String,
    home_column: String,
    /// The consecutive requests from one foreign region that move a row, or `None` if rows never
    /// move.
    rehome_after: Option<u64>,
}

fn parse(table: Rc<str>, reader: &mut Reader<'_, '_>) -> ParseResult<Rc<dyn PartSpec>> {
    let mut spec = FollowSpec {
        table,
        user_column: "id".into(),
        home_column: "region".into(),
        rehome_after: None,
    };
    while reader.accept(",") {
        match reader.one_of(&["user-column", "home-column", "rehome-after"])? {
            "user-column" => spec.user_column = reader.word("a column")?.into(),
            "home-column" => spec.home_column = reader.word("a column")?.into(),
            "rehome-after" => {
                spec.rehome_after = Some(reader.count("a number of requests", 1, 1_000_000)?);
            }
            other => return unhandled_option(other, reader),
        }
    }
    Ok(Rc::new(spec))
}

/// A statement whose only condition is its user.
struct UserStatement {
    user: Value,
    /// The byte offset of the condition, where the home can be inserted.
    filter_start: usize,
}

impl FollowSpec {
    /// `None` unless the statement can be restricted to its user's home.
    fn recognize(&self, sql: &Sql) -> Option<UserStatement> {
        let shape = sql.shape_on(&self.table)?;
        let user = shape.equalities.get(&self.user_column)?;
        // An empty result must prove that the home was wrong. It would not with a second condition,
        // and an aggregate (`Operation::Query`) returns a row even from the wrong region.
        let is_routable =
            shape.is_point && shape.equalities.len() == 1 && shape.operation != Operation::Query;
        is_routable
            .then_some(UserStatement { user: user.clone(), filter_start: shape.filter_start? })
    }

    /// Whether a statement selects one user's row, with no other condition than one on its home.
    fn names_user(&self, sql: &Sql) -> bool {
        sql.shape_on(&self.table).is_some_and(|shape| {
            let columns = shape.equalities.keys().filter(|column| **column != self.home_column);
            columns.eq([&self.user_column]) && shape.is_point && shape.operation != Operation::Query
        })
    }

    /// Raises an alert if the table lacks the user column, because no statement would be routed.
    fn report_missing_user_column(&self, cx: &mut PartContext<'_>) {
        let Self { table, user_column, .. } = self;
        let Some(definition) = cx.catalog.tables.get(&**table) else { return };
        // Every table has a row ID without declaring it.
        if user_column != "rowid" && definition.column_position(user_column).is_none() {
            cx.report_error(format!("`follow-user {table}` cannot work: no column {user_column}"));
        }
    }

    /// Whether `table` has the home column, with a type that can hold the name of a region.
    fn has_home_column(&self, table: &Table) -> bool {
        let Some(position) = table.column_position(&self.home_column) else { return false };
        let data_type = table.columns[position].data_type;
        data_type.is_string() || matches!(data_type, Type::Enum(_))
    }

    /// A statement that returns the user's home, after changing it to `new_home` if that is given.
    fn home_statement(&self, user: &Value, new_home: Option<&Value>) -> String {
        let (table, home) = (identifier(&self.table), identifier(&self.home_column));
        let filter = format!("where {} = {}", identifier(&self.user_column), literal(user));
        match new_home.map(literal) {
            Some(new) => format!("update {table} set {home} = {new} {filter} returning {home}"),
            None => format!("select {home} from {table} {filter}"),
        }
    }
}

impl PartSpec for FollowSpec {
    fn misconfiguration(&self, cluster: &ClusterOptions) -> Option<String> {
        let has_follower_reads = cluster.max_staleness.is_some();
        has_follower_reads
            .then(|| "`follow-user` needs current reads; remove `follower-reads`".into())
    }

    /// Recomputing either column is safe, because the directory is only a cache. The home column is
    /// protected only once its type is valid.
    fn is_broken_by(&self, impact: &Impact, catalog: &Catalog) -> bool {
        let removes_user = impact.is_on_column(&self.table, &self.user_column)
            && matches!(impact.kind, ImpactKind::Drop | ImpactKind::Rename);
        let breaks_home = impact.is_on_column(&self.table, &self.home_column)
            && impact.kind.invalidates_statements()
            && catalog.table(&self.table).is_some_and(|table| self.has_home_column(&table));
        removes_user || breaks_home || impact.renames_table(&self.table)
    }

    fn start(self: Rc<Self>, cx: &mut PartContext<'_>) -> Option<Box<dyn Part>> {
        if !cx.is_client() {
            return None;
        }
        Some(Box::new(Directory {
            spec: self,
            users: BTreeMap::new(),
            running: BTreeMap::new(),
            last_token: 0,
        }))
    }

    fn observer(self: Rc<Self>) -> Box<dyn Observer> {
        Box::new(HomeObserver::new(self))
    }
}

/// The part's state on `clients`: the cached home of each user, and the statements in flight.
#[derive(Clone, Debug)]
struct Directory {
    spec: Rc<FollowSpec>,
    users: BTreeMap<Value, User>,
    /// Keyed by token.
    running: BTreeMap<u64, Running>,
    last_token: u64,
}

/// The directory's entry for one user.
#[derive(Clone, Debug)]
struct User {
    /// The region that is believed to hold the row. At first, it is the one in which the user
    /// appeared.
    home: Value,
    /// The region of the user's latest request.
    location: Value,
    /// Consecutive requests from `location`.
    streak: u64,
}

/// A statement that the part is running for a user.
#[derive(Clone, Debug)]
struct Running {
    user: Value,
    purpose: Purpose,
}

/// The reason for a statement, which decides what follows its result.
#[derive(Clone, Debug)]
enum Purpose {
    /// The first attempt at a request, restricted to the cached home.
    AtHome(Call),
    /// The second attempt, which searches all regions. `request` is the token of the first attempt.
    Everywhere { call: Call, request: u64 },
    /// A background statement that looks up or changes the user's home.
    Home,
}

/// Whether a statement neither returned nor changed a row.
fn matched_no_row(reply: &Reply) -> bool {
    reply.rows.is_empty() && (!reply.columns.is_empty() || reply.command_tag.ends_with(" 0"))
}

/// The token of the statement on a background session. These count down from the maximum, so that
/// they never meet those of the requests, which count up.
fn background_token(session: u32) -> u64 {
    u64::MAX - u64::from(session)
}

impl Directory {
    /// Registers an attempt at a request, and returns its token.
    fn track(&mut self, user: Value, purpose: Purpose) -> u64 {
        self.last_token += 1;
        self.running.insert(self.last_token, Running { user, purpose });
        self.last_token
    }

    /// Records a request by the user `id` from `location`, and returns the updated entry.
    fn record_request(&mut self, id: &Value, location: Value) -> User {
        if self.users.len() == MAX_USERS && !self.users.contains_key(id) {
            self.users.pop_first();
        }
        let new = || User { home: location.clone(), location: location.clone(), streak: 0 };
        let user = self.users.entry(id.clone()).or_insert_with(new);
        user.streak = if user.location == location { user.streak + 1 } else { 1 };
        user.location = location;
        user.clone()
    }

    /// Looks up or changes a user's home in the background, unless that is already under way.
    fn refresh_home(
        &mut self,
        call: &Call,
        id: &Value,
        new_home: Option<&Value>,
        cx: &mut PartContext<'_>,
    ) {
        let is_refresh =
            |running: &Running| running.user == *id && matches!(running.purpose, Purpose::Home);
        if self.running.values().any(is_refresh) {
            return;
        }
        let is_idle = |session: &u32| !self.running.contains_key(&background_token(*session));
        let session = (0..u32::MAX).find(is_idle).unwrap_or(0);
        let token = background_token(session);
        self.running.insert(token, Running { user: id.clone(), purpose: Purpose::Home });
        cx.locate(session, call.region);
        cx.execute(session, self.spec.home_statement(id, new_home), token);
    }
}

impl Part for Directory {
    fn on_call(&mut self, call: Call, cx: &mut PartContext<'_>) -> Option<Call> {
        let Some(region) = call.region else { return Some(call) };
        if call.sql.shape_on(&self.spec.table).is_some() {
            self.spec.report_missing_user_column(cx);
        }
        let Some(UserStatement { user: id, filter_start }) = self.spec.recognize(&call.sql) else {
            return Some(call);
        };
        let FollowSpec { table, home_column, .. } = &*self.spec;
        let definition = cx.catalog.tables.get(&**table);
        if definition.is_some_and(|definition| !self.spec.has_home_column(definition)) {
            // A comparison with a region's name would fail. The statement is right as it is, and
            // only has to search all regions.
            cx.report_error(format!(
                "`follow-user {table}` cannot work: no text or enum column {home_column}"
            ));
            return Some(call);
        }
        let user = self.record_request(&id, Value::text(&cx.config.geography.names[region]));
        let is_abroad = user.home != user.location;
        if is_abroad && self.spec.rehome_after.is_some_and(|needed| user.streak >= needed) {
            self.refresh_home(&call, &id, Some(&user.location), cx);
        }
        let (head, filter) = call.sql.split_at(filter_start);
        let column = identifier(&self.spec.home_column);
        let token = self.track(id.clone(), Purpose::AtHome(call.clone()));
        cx.trace(Routed { request: token, user: id, is_abroad, session: call.workload_session() });
        let sql = format!(
            "{} {column} = {} and {filter}",
            head.trim_end_matches(' '),
            literal(&user.home)
        );
        cx.forward(&call, sql, token);
        None
    }

    fn on_result(&mut self, token: u64, result: PartResult, cx: &mut PartContext<'_>) {
        let Some(Running { user: id, purpose }) = self.running.remove(&token) else { return };
        let is_miss = result.as_ref().is_ok_and(matched_no_row);
        // An enum rejects the name of a region that it lacks. If the error is the statement's own,
        // the second attempt repeats it. It has aborted no block, since none is routed.
        let is_rejected =
            result.as_ref().is_err_and(|error| error.state == SqlState::InvalidTextRepresentation);
        let doubts_home = (is_miss || is_rejected) && !cx.config.has_bug(PartBug::TrustCachedHome);
        match purpose {
            Purpose::AtHome(call) if doubts_home => {
                self.refresh_home(&call, &id, /* new_home */ None, cx);
                let second_attempt = Purpose::Everywhere { call: call.clone(), request: token };
                let token = self.track(id, second_attempt);
                cx.forward(&call, call.sql.clone(), token);
            }
            Purpose::AtHome(call) => {
                // Only the planted bug answers with a miss here.
                if is_miss {
                    cx.trace(NotFound { request: token, user: id, may_be_invisible: false });
                }
                cx.respond(&call, result);
            }
            Purpose::Everywhere { call, request } => {
                if is_miss {
                    cx.trace(NotFound { request, user: id, may_be_invisible: call.in_block });
                }
                cx.respond(&call, result);
            }
            Purpose::Home => {
                // No client sees this error, such as that of a constraint that forbids the move.
                if let Err(error) = &result {
                    cx.report_if_permanent(&format!("`follow-user {}`", self.spec.table), error);
                }
                let home = result.ok().and_then(|reply| reply.rows.first()?.first().cloned());
                if let Some(home) = home
                    && let Some(user) = self.users.get_mut(&id)
                {
                    // An enum value would never equal the user's location, which is text.
                    user.home = match home {
                        Value::Enum(_) => Value::text(&home.to_text(Dialect::Postgres)),
                        other => other,
                    };
                }
            }
        }
    }
}
