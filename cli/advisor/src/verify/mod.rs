//! `shardlab verify`: runs a design on real servers and compares them with the advisor's report.
//!
//! The report comes from the routing analysis, and the export is generated text. Either could be
//! wrong. An `Experiment` therefore applies the export to real servers, loads the simulation's rows
//! and replays its statements. It compares the rows on each shard, the route of each statement and
//! the report's figures with what the servers did. It also changes a shard key, to see whether that
//! *strands* rows on a shard where no query looks for them.
//!
//! For example, let the report say that `WHERE customer_id = $1` needs one shard. If 7 hashes to
//! shard 2, the call with that argument passes only if shard 2 alone sees it. Query results and
//! latency are not compared.
//!
//! Invariant: only the routing analysis decides how a statement is routed. The simulated cluster
//! supplies rows and the target's hash function, and its planner has no part in a prediction.
//!
//! `postgres` and `mongodb` drive the two targets, `replay` checks each of their calls, and
//! `figures` and `transactions` sum the calls up. `outcome` holds the result and `text` prints it.
//! With `--migrate`, `postgres::migration` rehearses the exported migration instead.
//!
//! These modules use the terms of `shardlab_routing`, such as *access*, *class* and *route*, and
//! add the following:
//!
//! - The *sample* is the set of transactions that is replayed.
//! - A *figure* is one of the report's metrics, such as the share of the calls that scatter.
//! - A *lookup table* stores the entries of a global index.
//! - An *exception* is a known reason for which a call may depart from its route, such as an
//!   argument that is NULL. It does not fail a run by itself.
//! - A *place* is something that is assigned to a shard as a whole, such as one key value. Two
//!   different places share a shard only by chance.

mod call;
mod comparison;
mod figures;
mod generated_keys;
mod mongodb;
mod outcome;
mod postgres;
mod prediction;
mod replay;
mod text;
mod transactions;

pub use self::postgres::migration::{MigrationReport, Phase, StepRun, WriteCounts};
pub use mongodb::to_bson;
pub use outcome::{
    Calls, DifferingTransaction, Exception, FigureCheck, KeyUpdate, Omission, StatementCheck,
    TableCheck, TransactionCounts, Unit, Verification,
};

use crate::Result;
use crate::inputs::InputArgs;
use crate::servers::Package;
use crate::terminal::{printable_json, with_printable_error};
use replay::Replay;
use shardlab_advisor::Advisor;
use shardlab_advisor::access::RoutedDesign;
use shardlab_advisor::export::postgres::Setup;
use shardlab_advisor::model::{Design, ExportFile, TableDesign, Target};
use shardlab_advisor::simulate::{self, Dataset};
use shardlab_base::number::pluralize;
use shardlab_routing::{Abilities, Router};
use shardlab_sql::Cluster;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::ShardingRule;
use shardlab_sql::value::Row;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, IsTerminal, Write};
use std::path::PathBuf;
use std::rc::Rc;

/// Each local shard is a server with its own memory and disk space.
const MAX_LOCAL_SHARDS: usize = 16;

/// A set of shards, by their numbers in the simulator.
pub type Shards = BTreeSet<usize>;

/// The arguments of `shardlab verify`.
#[derive(Debug, Clone, clap::Args)]
pub struct VerifyArgs {
    #[command(flatten)]
    inputs: InputArgs,
    #[command(flatten)]
    servers: Servers,
    /// Rehearse the exported migration to PostgreSQL instead, on temporary servers under concurrent
    /// writes. Exits with 1 if a step fails, or if a write is lost or waits for two seconds.
    #[arg(long, conflicts_with = "connect")]
    migrate: bool,
    /// Print the comparison as JSON.
    #[arg(long)]
    json: bool,
}

/// The servers to verify on. By default, temporary ones are started.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Servers {
    /// The directory of `initdb` and `postgres`, or of `mongod` and `mongos`. By default, PATH,
    /// Debian's directories and CONDA_PREFIX are searched.
    #[arg(long, value_name = "DIR")]
    pub bin_dir: Option<PathBuf>,
    /// Use your own cluster, inside new databases that are dropped afterwards. For MongoDB, give
    /// the URL of mongos. For PostgreSQL, repeat the option for the coordinator and then each
    /// shard, or give one server for all of them; PGPASSWORD is read, and TLS is not supported.
    #[arg(long, value_name = "URL", conflicts_with = "bin_dir")]
    pub connect: Vec<String>,
}

/// The origin of the servers for one run.
enum ServerSource<'a> {
    /// Servers to start from the programs in this directory. They vanish with all their data.
    Temporary(PathBuf),
    /// The URLs of the user's cluster, from which the test databases must be dropped afterwards.
    Existing(&'a [String]),
}

impl Servers {
    /// The directory of PostgreSQL's programs. A rehearsal needs servers of its own, because a
    /// replication slot that it left behind could fill the disk of the user's.
    fn rehearsal_programs(&self, advisor: &Advisor) -> Result<PathBuf> {
        if advisor.options.target != Target::Postgres {
            return Err("--migrate can only rehearse the migration for --target postgres".into());
        }
        match self.source(advisor)? {
            ServerSource::Temporary(bin_dir) => Ok(bin_dir),
            ServerSource::Existing(_) => Err("--migrate needs temporary servers".into()),
        }
    }

    /// Fails if the target cannot be verified here.
    fn source(&self, advisor: &Advisor) -> Result<ServerSource<'_>> {
        let package = match advisor.options.target {
            Target::Postgres => Package::POSTGRES,
            Target::MongoDb => Package::MONGODB,
            other => {
                return Err(format!(
                    "verify cannot run {}; use --target postgres or mongodb",
                    other.name()
                )
                .into());
            }
        };
        if !self.connect.is_empty() {
            return Ok(ServerSource::Existing(&self.connect));
        }
        if advisor.options.shards > MAX_LOCAL_SHARDS {
            return Err(format!(
                "verify starts at most {MAX_LOCAL_SHARDS} shards; lower --shards or use --connect"
            )
            .into());
        }
        package.find(self.bin_dir.as_deref()).map(ServerSource::Temporary)
    }
}

/// Returns whether the real cluster behaved as the report says.
pub fn verify(args: &VerifyArgs) -> Result<bool> {
    with_printable_error(run_command(args))
}

fn run_command(args: &VerifyArgs) -> Result<bool> {
    let advisor = args.inputs.advisor()?;
    // Missing programs are reported now, before the sample is built.
    if args.migrate {
        args.servers.rehearsal_programs(&advisor)?;
    }
    args.servers.source(&advisor)?;
    let experiment = Experiment::new(&advisor)?;
    if args.migrate {
        let report = experiment.rehearse_migration(&args.servers, |_| {})?;
        return print(&report, args.json).map(|()| report.passed);
    }
    let verification = experiment.run(&args.servers)?;
    print(&verification, args.json).map(|()| verification.passed)
}

fn print(outcome: &(impl serde::Serialize + ToString), as_json: bool) -> Result<()> {
    let output = if as_json { printable_json(outcome)? } else { outcome.to_string() };
    Ok(writeln!(io::stdout(), "{output}")?)
}

/// The observations of one target, before they are summed up.
struct TargetRun {
    /// The product and its version.
    engine: String,
    tables: Vec<TableCheck>,
    replay: Replay,
    notes: Vec<String>,
}

/// A design with the rows and statements on which it is tested.
pub struct Experiment<'a> {
    advisor: &'a Advisor,
    design: &'a Design,
    routed: RoutedDesign,
    /// The target's abilities, in which tests can plant an error.
    pub abilities: Abilities,
    pub dataset: Dataset,
    /// Holds the rows of `dataset`, placed by the target's hash function.
    pub cluster: Cluster,
    /// Lets tests plant a bug in the PostgreSQL export.
    pub edit_export: fn(&mut Setup),
}

impl<'a> Experiment<'a> {
    /// Prepares the advisor's first design.
    pub fn new(advisor: &'a Advisor) -> Result<Self> {
        let design = &advisor.ranking.candidates.first().ok_or("there is no design")?.design;
        let dataset = simulate::dataset(advisor, design)?;
        let cluster = simulate::load(advisor, design, &dataset)?;
        let target = advisor.options.target;
        let routed = RoutedDesign::new(&advisor.input.schema, design, target)?;
        let abilities = *target.abilities();
        Ok(Self { advisor, design, routed, abilities, dataset, cluster, edit_export: |_| {} })
    }

    /// Applies the export to real servers, loads the rows and replays the statements.
    pub fn run(self, servers: &Servers) -> Result<Verification> {
        let source = servers.source(self.advisor)?;
        progress("Preparing the servers");
        let run = if self.advisor.options.target == Target::MongoDb {
            mongodb::run
        } else {
            postgres::run
        };
        let TargetRun { engine, tables, replay, mut notes } = run(&self, &source)?;
        notes.extend(self.notes());
        let is_traced = self.advisor.input.workload.is_traced;
        let mut verification = Verification {
            differing_transaction: transactions::find_differing(&self, &replay.transactions),
            transactions: is_traced.then(|| transactions::count(&replay.transactions)),
            engine,
            tables,
            figures: figures::compare(&self, &replay),
            statements: replay.statements,
            notes,
            ..Verification::default()
        };
        verification.conclude();
        Ok(verification)
    }

    /// Runs the exported migration on temporary servers, under concurrent writes. `edit_files` lets
    /// tests plant a bug in the export.
    pub fn rehearse_migration(
        &self,
        servers: &Servers,
        edit_files: impl FnOnce(&mut [ExportFile]),
    ) -> Result<MigrationReport> {
        let bin_dir = servers.rehearsal_programs(self.advisor)?;
        progress("Preparing the servers");
        postgres::migration::rehearse(self, &bin_dir, edit_files)
    }

    /// Remarks on the limits of this experiment.
    fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for table in self.cluster.gateway().catalog().tables.values() {
            // This rule is the simulator's own hash, its fallback if it cannot imitate the
            // target's.
            if table.sharding.rule == ShardingRule::Hash {
                let name = &table.name;
                notes.push(format!(
                    "Note: the simulator lacks the target's hash for the key of {name}."
                ));
            }
        }
        let omitted = self.design.tables.len() - self.tables().count();
        if omitted > 0 {
            notes.push(format!(
                "Note: the simulator left out {}, created but not compared.",
                pluralize(omitted, "table")
            ));
        }
        if self.advisor.input.workload.templates.is_empty() {
            notes.push("Note: the input has no statements; add a query log.".into());
        }
        notes
    }

    fn router(&self) -> Router<'_> {
        Router { abilities: &self.abilities, ..self.routed.router() }
    }

    /// The tables that the simulated cluster has.
    fn tables(&self) -> impl Iterator<Item = &TableDesign> {
        self.design.tables.iter().filter(|design| self.table(&design.table).is_ok())
    }

    fn table(&self, name: &str) -> Result<&Rc<Table>> {
        let table = self.cluster.gateway().catalog().tables.get(name);
        Ok(table.ok_or_else(|| format!("the simulator could not create table {name}"))?)
    }

    /// The simulator's table for a position in the schema.
    fn table_at(&self, position: usize) -> Result<&Rc<Table>> {
        self.table(&self.design.tables[position].table)
    }

    /// The simulated rows by shard.
    fn rows(&self, table: &str) -> Vec<Vec<Cow<'_, Row>>> {
        let shards = self.cluster.shards().iter();
        shards
            .map(|shard| match shard.partition(table) {
                Some(partition) => partition.rows().collect(),
                None => Vec::new(),
            })
            .collect()
    }

    fn row_counts(&self, table: &str) -> Vec<u64> {
        self.rows(table).iter().map(|rows| rows.len() as u64).collect()
    }

    /// Two rows from different shards, without NULL in their keys. Giving one the key of the other
    /// tests whether a key update strands rows.
    fn distant_rows(&self, table: &Table) -> Option<[Cow<'_, Row>; 2]> {
        let has_key = |row: &Cow<'_, Row>| {
            table.sharding.columns.iter().all(|column| !row[*column].is_null())
        };
        let shards = self.rows(&table.name).into_iter();
        let mut one_per_shard = shards.filter_map(|rows| rows.into_iter().find(has_key));
        Some([one_per_shard.next()?, one_per_shard.next()?])
    }
}

/// A random name, so that a run cannot touch an existing database. `RandomState` supplies the
/// entropy.
fn new_database_name() -> String {
    format!("shardlab_verify_{:016x}", RandomState::new().hash_one(std::process::id()))
}

fn progress(step: &str) {
    if io::stderr().is_terminal() {
        eprintln!("{step}");
    }
}
