//! What a gateway asks of a shard, and what that answers.

use crate::catalog::Table;
use crate::problem::Problem;
use crate::step::{Block, Given, Step};
use crate::value::{Row, Value};
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;

/// What a gateway asks of a shard.
#[derive(Clone, Debug)]
pub enum Request {
    /// There is a table, or it has other indexes now.
    Define(Rc<Table>),
    /// There is a table no more.
    Forget(String),
    /// Do this, and send the rows. What earlier stages gave comes with it, by their numbers.
    Run(Rc<Step>, Vec<(usize, Rc<Given>)>),
    /// Which rows have these values in the columns of an index?
    Find(String, usize, Vec<Row>),
    /// Rows go, by their numbers, and rows come; all or nothing. They are refused if one would not be unique here.
    Change(String, Vec<i64>, Vec<Row>),
    /// The same within a transaction, as it sees things.
    Within(Rc<Scene>, Box<Self>),
    /// Is all here that these changes of a transaction did? Then it is kept, whatever happens, until it is decided.
    Prepare(u64, Vec<u32>),
    /// A transaction that was prepared is committed, under this number.
    Commit(u64, u64, Tide),
}

/// Which commits somebody sees.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// Those up to this number.
    pub upto: u64,
    /// But for these, which some shard had not confirmed yet.
    pub without: Rc<[u64]>,
}

/// What is over, so that nobody will ask for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tide {
    /// All transactions before this one.
    pub transaction: u64,
    /// Rows as they were before this commit or an earlier one.
    pub commit: u64,
}

/// Rows of tables, by their numbers.
pub type Newest = Option<Rc<[(Rc<str>, Vec<i64>)]>>;

/// How a transaction sees a shard.
#[derive(Clone, Debug, Default)]
pub struct Scene {
    /// Its number.
    pub transaction: u64,
    /// Which commits it sees.
    pub snapshot: Snapshot,
    /// The numbers of its changes on this shard that hold; others were taken back.
    pub changes: Vec<u32>,
    /// The number of the change that is asked for, if it is one.
    pub next: u32,
    /// Rows of tables that are seen as they are now, whatever the snapshot says.
    pub newest: Newest,
    /// What is over.
    pub tide: Tide,
}

/// What a shard answers.
#[derive(Clone, Debug)]
pub enum Answer {
    /// It is done.
    Done,
    /// These are the rows.
    Rows(Vec<Row>),
    /// These are its parts of groups, a row for each.
    Groups(Block),
    /// It could not be done.
    Failed(Problem),
}

/// What any message has besides rows: who, whom, what.
const HEAD: u64 = 32;

/// What a message of a transaction has besides: whose, and what it sees.
const SCENE: u64 = 36;

fn row_bytes(row: &[Value]) -> u64 {
    4 + row.iter().map(Value::bytes).sum::<u64>()
}

fn bytes(rows: &[Row]) -> u64 {
    rows.iter().map(|row| row_bytes(row)).sum()
}

impl Request {
    /// How many rows it carries.
    #[must_use]
    pub fn rows(&self) -> u64 {
        match self {
            Self::Run(_, given) => given.iter().map(|(_, it)| it.rows().len() as u64).sum(),
            Self::Find(_, _, rows) | Self::Change(_, _, rows) => rows.len() as u64,
            Self::Within(_, request) => request.rows(),
            Self::Define(_) | Self::Forget(_) | Self::Prepare(..) | Self::Commit(..) => 0,
        }
    }

    /// How many bytes it takes, the description of what is to be done not counted.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEAD + match self {
            Self::Run(_, given) => given.iter().map(|(_, it)| bytes(it.rows())).sum(),
            Self::Find(_, _, rows) => bytes(rows),
            Self::Change(_, gone, rows) => 8 * gone.len() as u64 + bytes(rows),
            Self::Within(scene, request) => {
                let without = 8 * scene.snapshot.without.len() as u64;
                let newest = scene.newest.iter().flat_map(|it| it.iter());
                let newest: u64 = newest.map(|(_, rows)| 8 * rows.len() as u64).sum();
                return request.bytes() + SCENE + 4 * scene.changes.len() as u64 + without + newest;
            }
            Self::Prepare(_, changes) => 8 + 4 * changes.len() as u64,
            Self::Commit(..) => 32,
            Self::Define(_) | Self::Forget(_) => 0,
        }
    }
}

impl Answer {
    /// How many rows it carries.
    #[must_use]
    pub fn rows(&self) -> u64 {
        match self {
            Self::Rows(rows) => rows.len() as u64,
            Self::Groups(block) => block.rows().len() as u64,
            Self::Done | Self::Failed(_) => 0,
        }
    }

    /// How many bytes it takes.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        HEAD + match self {
            Self::Rows(rows) => bytes(rows),
            Self::Groups(block) => block.rows().map(row_bytes).sum(),
            Self::Done | Self::Failed(_) => 0,
        }
    }
}
