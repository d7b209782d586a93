//! `shardlab isolation`: replays PostgreSQL's isolation tests and Hermitage.

pub mod hermitage;
pub mod listing;
pub mod spec;

use std::path::{Path, PathBuf};

use shardlab::sql::parse::parse;
use shardlab::sql::{Cluster, Dialect, Problem, Progress, Reply, Settings};

use self::spec::{Permutation, Seen, Spec};
use crate::fs;

/// Isolation tests could not be run.
#[derive(Debug, thiserror::Error)]
pub enum IsolationError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("cannot parse {path}")]
    Spec { path: PathBuf, source: spec::SpecError },
    #[error("cannot replay {path}")]
    Listing { path: PathBuf, source: listing::ListingError },
    #[error("the scenario for `{0}` is invalid")]
    InvalidCase(String),
}

/// The reason for skipping a permutation.
#[derive(Debug, thiserror::Error)]
enum Unsupported {
    #[error("{}", .0.message)]
    Sql(Problem),
    #[error("unknown step `{0}`")]
    Step(String),
}

/// Arguments of `shardlab isolation`.
#[derive(Debug, Clone, clap::Args)]
pub struct Isolation {
    /// Shard counts to run each specification with.
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    pub shards: Vec<usize>,
    /// Maximum number of differences to print per specification.
    #[arg(long, default_value_t = 1)]
    pub show: usize,
    /// A Hermitage checkout, or PostgreSQL `.spec` files or directories of them. Expected output is
    /// read from `../expected`, relative to each file.
    #[arg(required = true)]
    pub paths: Vec<PathBuf>,
}

/// Permutation counts by outcome.
#[derive(Debug, Default)]
pub struct Grade {
    /// Identical to PostgreSQL.
    pub same: usize,
    /// Serializable, but a different transaction or statement failed than in PostgreSQL.
    pub serial: usize,
    /// Serializable, with a serialization failure where PostgreSQL had none.
    pub extra: usize,
    pub differ: Vec<String>,
    /// Reasons for skipping, with counts.
    pub unknown: Vec<(String, usize)>,
}

impl Grade {
    fn skipped(&self) -> usize {
        self.unknown.iter().map(|(_, count)| count).sum()
    }

    fn skip(&mut self, why: String, count: usize) {
        match self.unknown.iter_mut().find(|(known, _)| *known == why) {
            Some((_, known)) => *known += count,
            None => self.unknown.push((why, count)),
        }
    }
}

/// Returns whether all results match the published ones.
pub fn isolation(args: &Isolation) -> Result<bool, IsolationError> {
    let mut is_well = true;
    let (mut all, mut same, mut skipped) = (0, 0, 0);
    for path in &args.paths {
        if path.join("postgres.md").is_file() {
            is_well &= hermitage::isolation(path)?;
            continue;
        }
        for path in fs::expand(&[path], &["spec"])? {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let (spec, orders) = read(&path, &name)?;
            for shards in &args.shards {
                let grade = grade(&spec, &orders, *shards);
                println!("{}", line(&name, *shards, orders.len(), &grade));
                for differ in grade.differ.iter().take(args.show) {
                    eprintln!("  {differ}");
                }
                (all, same) = (all + orders.len(), same + grade.same + grade.serial);
                skipped += grade.skipped();
                is_well &= grade.differ.is_empty();
            }
        }
    }
    if all > 0 {
        println!(
            "{same} of {} orders as in PostgreSQL, {skipped} more not known here",
            all - skipped
        );
    }
    Ok(is_well)
}

fn read(path: &Path, name: &str) -> Result<(Spec, Vec<Permutation>), IsolationError> {
    let located = |source| IsolationError::Spec { path: path.into(), source };
    let spec = spec::spec(&fs::read(path)?).map_err(located)?;
    let folder = path.parent().and_then(Path::parent).unwrap_or(Path::new("."));
    let expected = fs::read(&folder.join("expected").join(format!("{name}.out")))?;
    let orders = spec::expected(&expected, &spec);
    Ok((spec, orders))
}

fn line(name: &str, shards: usize, orders: usize, grade: &Grade) -> String {
    let tried = orders - grade.skipped();
    let mut line = format!("{name}: {shards} shards: ");
    match (grade.same * 100).checked_div(tried) {
        Some(rate) => {
            line += &format!("{} of {tried} orders as in PostgreSQL ({rate} %)", grade.same);
        }
        None => line += "nothing tried",
    }
    if grade.serial + grade.extra > 0 {
        let (serial, extra) = (grade.serial, grade.extra);
        line +=
            &format!("; {serial} with another refusal, {extra} with one more, all serializable");
    }
    for (why, count) in &grade.unknown {
        line += &format!("; {count} not known here: {why}");
    }
    line
}

/// Runs each permutation on a fresh cluster.
#[must_use]
pub fn grade(spec: &Spec, orders: &[Permutation], shards: usize) -> Grade {
    let mut grade = Grade::default();
    for order in orders {
        let mut play = Play::new(shards);
        match play.order(spec, order) {
            Ok(None) => grade.same += 1,
            Ok(Some(_)) if play.refuses() && play.is_serial(spec, shards) => {
                let is_refused = order.events.iter().any(|(_, seen)| is_conflict(seen));
                if is_refused { grade.serial += 1 } else { grade.extra += 1 }
            }
            Ok(Some(differ)) => grade.differ.push(format!("{}: {differ}", order.steps.join(" "))),
            Err(why) => grade.skip(why.to_string(), 1),
        }
    }
    grade
}

fn is_conflict(seen: &Seen) -> bool {
    matches!(seen, Seen::Refused(why) if ["dependencies", "changed"].contains(&why.as_str()))
}

struct Play {
    cluster: Cluster,
    /// Per session: the current step's name and its remaining statements.
    left: Vec<(String, Vec<String>)>,
    events: Vec<(String, Seen)>,
    begun: Vec<String>,
}

/// Sorts result rows unless the step has `ORDER BY`.
fn plain(spec: &Spec, (name, seen): &(String, Seen)) -> (String, Seen) {
    let mut steps = spec.sessions.iter().flat_map(|session| &session.steps);
    let sql = steps.find(|step| step.0 == *name).map_or("", |step| step.1.as_str());
    let mut seen = seen.clone();
    if let Seen::Rows(rows) = &mut seen
        && !sql.to_lowercase().contains("order by")
    {
        rows.sort();
    }
    (name.clone(), seen)
}

fn rows(cluster: &mut Cluster) -> Vec<Vec<shardlab::sql::value::Row>> {
    let names: Vec<String> = cluster.gateway().catalog().tables.keys().cloned().collect();
    let mut all = |name: String| {
        let replies = cluster.run(&format!("select * from {name}")).unwrap_or_default();
        let mut rows = replies.into_iter().flat_map(|reply| reply.rows).collect::<Vec<_>>();
        rows.sort();
        rows
    };
    names.into_iter().map(&mut all).collect()
}

fn orders(of: &[usize]) -> Vec<Vec<usize>> {
    let Some((first, rest)) = of.split_first() else { return vec![Vec::new()] };
    let put = |order: &Vec<usize>, at: usize| {
        let mut order = order.clone();
        order.insert(at, *first);
        order
    };
    orders(rest)
        .iter()
        .flat_map(|order| (0..=order.len()).map(|at| put(order, at)).collect::<Vec<_>>())
        .collect()
}

/// Expected transaction errors. Any other error indicates unsupported SQL.
const REASONS: [&str; 6] = ["changed", "dependencies", "deadlock", "exists", "locked", "aborted"];

fn seen(reply: Result<Reply, Problem>) -> Result<Seen, Unsupported> {
    match reply {
        Ok(reply) if reply.columns.is_empty() => Ok(Seen::Done),
        Ok(reply) => {
            let cell = |value: &shardlab::sql::Value| match value {
                shardlab::sql::Value::Null => String::new(),
                value => value.shown(Dialect::Postgres).trim().to_owned(),
            };
            Ok(Seen::Rows(reply.rows.iter().map(|row| row.iter().map(cell).collect()).collect()))
        }
        Err(problem) => {
            let reason = spec::reason(&problem.message);
            let is_known = REASONS.contains(&reason.as_str());
            if is_known { Ok(Seen::Refused(reason)) } else { Err(Unsupported::Sql(problem)) }
        }
    }
}

fn statements(text: &str) -> Result<Vec<String>, Unsupported> {
    let all = parse(text, Dialect::Postgres).map_err(Unsupported::Sql)?;
    let own = |span: shardlab::sql::problem::Span| {
        text.get(span.from as usize..span.to as usize).unwrap_or_default().to_owned()
    };
    Ok(all.into_iter().map(|(_, span)| own(span)).collect())
}

impl Play {
    fn new(shards: usize) -> Self {
        let cluster = Cluster::new(Settings { shards, ..Settings::default() });
        Self { cluster, left: Vec::new(), events: Vec::new(), begun: Vec::new() }
    }

    /// Returns the first mismatch, if any.
    fn order(&mut self, spec: &Spec, order: &Permutation) -> Result<Option<String>, Unsupported> {
        for text in &spec.setup {
            self.cluster.run(text).map_err(Unsupported::Sql)?;
        }
        for (at, session) in spec.sessions.iter().enumerate() {
            self.left.push((String::new(), Vec::new()));
            if let Some(setup) = &session.setup {
                self.left[at].1 = statements(setup)?;
                self.go(at, None)?;
            }
        }
        self.events.clear();
        for name in &order.steps {
            let step = |session: &spec::Session| {
                session.steps.iter().find(|step| step.0 == *name).map(|step| step.1.clone())
            };
            let found = spec.sessions.iter().enumerate();
            let found = found.filter_map(|(at, session)| Some((at, step(session)?))).next();
            let (at, sql) = found.ok_or_else(|| Unsupported::Step(name.clone()))?;
            if self.cluster.waits(at as u32 + 1) {
                return Ok(Some(format!("{name} cannot begin, as its session still waits")));
            }
            self.begun.push(name.clone());
            self.left[at] = (name.clone(), statements(&sql)?);
            self.go(at, None)?;
            while let Some((session, reply)) = self.cluster.go_on() {
                self.go(session as usize - 1, Some(reply))?;
            }
        }
        Ok(self.differs(spec, order))
    }

    /// Runs a session's step until it completes, fails or blocks.
    fn go(
        &mut self,
        at: usize,
        mut reply: Option<Result<Reply, Problem>>,
    ) -> Result<(), Unsupported> {
        let name = self.left[at].0.clone();
        loop {
            let done = match reply.take() {
                Some(reply) => reply,
                None if self.left[at].1.is_empty() => return Ok(()),
                None => {
                    let text = self.left[at].1.remove(0);
                    let parsed = parse(&text, Dialect::Postgres).map_err(Unsupported::Sql)?;
                    let Some((statement, _)) = parsed.first() else { continue };
                    match self.cluster.start(at as u32 + 1, statement) {
                        Progress::Done(reply) => reply,
                        Progress::Waits => {
                            self.events.push((name, Seen::Waits));
                            return Ok(());
                        }
                    }
                }
            };
            let seen = seen(done)?;
            let is_refused = matches!(seen, Seen::Refused(_));
            // A multi-statement step reports only its last result.
            if is_refused || self.left[at].1.is_empty() {
                self.events.push((name, seen));
                self.left[at].1.clear();
                return Ok(());
            }
        }
    }

    fn refuses(&self) -> bool {
        self.events.iter().any(|(_, seen)| is_conflict(seen))
    }

    /// Whether some serial order of the committed sessions yields the same results and final state.
    fn is_serial(&mut self, spec: &Spec, shards: usize) -> bool {
        let ends = |at: usize| {
            let own = |name: &str| spec.sessions[at].steps.iter().any(|step| step.0 == name);
            let mut own = self.events.iter().filter(|(name, _)| own(name));
            !own.any(|(_, seen)| matches!(seen, Seen::Refused(_)))
        };
        let committed: Vec<usize> = (0..spec.sessions.len()).filter(|at| ends(*at)).collect();
        let last = rows(&mut self.cluster);
        let seen: Vec<(String, Seen)> = self.plain(spec);
        orders(&committed).into_iter().any(|order| {
            let mut again = Self::new(shards);
            let names: Vec<String> = order
                .iter()
                .flat_map(|at| {
                    let own =
                        |name: &String| spec.sessions[*at].steps.iter().any(|it| it.0 == *name);
                    let began = self.begun.iter().filter(|name| own(name));
                    began.cloned().collect::<Vec<_>>()
                })
                .collect();
            let steps = Permutation { steps: names, events: Vec::new() };
            let is_run = again.order(spec, &steps).is_ok();
            let told = again.plain(spec);
            is_run
                && told.iter().all(|event| seen.contains(event))
                && rows(&mut again.cluster) == last
        })
    }

    /// Excludes lock waits.
    fn plain(&self, spec: &Spec) -> Vec<(String, Seen)> {
        let all = self.events.iter().filter(|(_, seen)| *seen != Seen::Waits);
        all.map(|event| plain(spec, event)).collect()
    }

    fn differs(&self, spec: &Spec, order: &Permutation) -> Option<String> {
        let count = self.events.len().max(order.events.len());
        (0..count).find_map(|at| {
            let (ours, theirs) = (self.events.get(at), order.events.get(at));
            let (ours, theirs) = (ours.map(|it| plain(spec, it)), theirs.map(|it| plain(spec, it)));
            (ours != theirs).then(|| format!("{ours:?}, not {theirs:?}"))
        })
    }
}
