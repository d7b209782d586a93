//! What a screen may know of a gateway and its shards.

use super::Process;
use super::machine::{Config, Held};
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use serde::Serialize;
use shardlab_base::number::many;
use shardlab_base::{NodeId, NodeTable, Role};
use shardlab_runtime::lab::View;
use shardlab_sql::catalog::Table;
use shardlab_sql::shard::{Rule, Store};

fn tables(store: &Store) -> String {
    let tables = store.parts().map(|(name, part)| format!("{name}: {}", many(part.len(), "row")));
    let tables: Vec<String> = tables.collect();
    if tables.is_empty() { String::from("no table") } else { tables.join(", ") }
}

/// What a node says about itself: labels with their values.
#[must_use]
pub fn rows(process: &Process, _: &NodeTable) -> Vec<(String, String)> {
    match process {
        Process::Gateway(gateway) => {
            let (open, waiting) = gateway.busy();
            Vec::from([
                (String::from("On their way"), many(open, "statement")),
                (String::from("In line"), many(waiting, "statement")),
            ])
        }
        Process::Shard(shard) => Vec::from([
            (String::from("Holds"), tables(shard.store())),
            (String::from("Reads rows for"), many(shard.reading(), "question")),
        ]),
    }
}

/// What the disk of a node that is off holds, in words.
#[must_use]
pub fn on_disk(config: &Config, held: &Held) -> Option<String> {
    match config {
        Config::Gateway(_) => Some(String::from("what tables there are")),
        Config::Shard { .. } => Some(
            held.shelf.as_ref().map_or_else(|| String::from("nothing"), |it| tables(&it.store)),
        ),
    }
}

/// A gateway with its shards, at a moment.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SqlFact {
    /// Its name in the text.
    pub name: String,
    /// The name of the gateway in the run, and whether it is on.
    pub gateway: (String, bool),
    /// The nodes with rows: the first replica of each shard, then the second ones.
    pub shards: Vec<ShardFact>,
    /// On how many of them each shard is.
    pub replicas: u32,
    /// The tables, each with how its rows are spread and by which column.
    pub tables: Vec<TableFact>,
    /// How many statements are on their way, and how many wait.
    pub busy: (usize, usize),
    /// Those who are in a transaction, in words: whom each waits for.
    pub open: Vec<String>,
}

/// A shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardFact {
    /// The name of the node in the run.
    pub name: String,
    /// Whether it is on.
    pub is_on: bool,
    /// How many questions it reads rows for.
    pub reading: usize,
}

/// A table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TableFact {
    /// Its name.
    pub name: String,
    /// Its columns.
    pub columns: String,
    /// The columns by which it could be sharded: none for an index.
    pub keys: Vec<String>,
    /// How its rows are spread: `by hash of customer`.
    pub spread: String,
    /// The product by whose hash they are.
    pub product: Option<&'static str>,
    /// How many rows lie on each node.
    pub rows: Vec<u64>,
    /// How many bytes these are.
    pub bytes: Vec<u64>,
    /// How many there are, each counted once.
    pub count: u64,
}

/// A shard's part of the tables, on its disk if it is off.
pub(super) fn store(view: View<'_, Process>, node: NodeId) -> Option<&Store> {
    match view.site.machine(node) {
        Some(Process::Shard(shard)) => Some(shard.store()),
        Some(Process::Gateway(_)) => None,
        None => {
            view.site.durable(node).and_then(|held| held.shelf.as_ref()).map(|shelf| &shelf.store)
        }
    }
}

/// How many rows and bytes of a table a shard has.
fn held(view: View<'_, Process>, node: NodeId, table: &str) -> (u64, u64) {
    store(view, node)
        .and_then(|store| store.part(table))
        .map_or((0, 0), |part| (part.len() as u64, part.bytes))
}

/// Somebody who is in a transaction, with those for whom he waits.
fn open((person, whom): &(Rc<str>, Vec<Rc<str>>)) -> String {
    match whom.as_slice() {
        [] => format!("{person} is in a transaction"),
        whom => format!("{person} waits for {}", whom.join(" and ")),
    }
}

/// A gateway with its shards as it is.
#[must_use]
pub fn sql(view: View<'_, Process>) -> Option<SqlFact> {
    let replicas = view.spec.kind.get::<Process>()?.replicas;
    let nodes: Vec<NodeId> = view.site.nodes().collect();
    let is = |node: &NodeId, role| view.site.table().get(*node).is_some_and(|it| it.role == role);
    let gateway = *nodes.iter().find(|node| is(node, Role::Controller))?;
    let shards: Vec<NodeId> = nodes.into_iter().filter(|node| is(node, Role::Storage)).collect();
    let machine = match view.site.machine(gateway) {
        Some(Process::Gateway(gateway)) => Some(gateway),
        _ => None,
    };
    let catalog = machine.map(|it| it.engine().catalog());
    let fact = |table: &Rc<Table>| {
        let column = table.names(&table.sharding.columns);
        let spread = match &table.sharding.rule {
            Rule::Reference => String::from("whole on every shard"),
            Rule::Product(product, _) => format!("by hash of {column}, using {}", product.word()),
            Rule::Sub(_) => format!("by {}", table.sharded_by().to_lowercase()),
            rule => format!("by {} of {column}", rule.word().to_lowercase()),
        };
        let each = || shards.iter().map(|shard| held(view, *shard, &table.name));
        let (rows, bytes): (Vec<u64>, _) =
            (each().map(|it| it.0).collect(), each().map(|it| it.1).collect());
        let product =
            if let Rule::Product(it, _) = &table.sharding.rule { Some(it.word()) } else { None };
        let all = rows.iter().take(rows.len() / replicas.max(1) as usize);
        let is_whole = table.sharding.rule.word() == "REFERENCE";
        let count = if is_whole { all.max().copied().unwrap_or(0) } else { all.sum() };
        let keys: Vec<String> = table.columns.iter().map(|it| it.name.clone()).collect();
        TableFact {
            name: table.name.clone(),
            columns: keys.join(", "),
            keys,
            spread,
            product,
            rows,
            bytes,
            count,
        }
    };
    let tables = catalog.into_iter().flat_map(|catalog| catalog.tables.values()).map(fact);
    let mut tables: Vec<TableFact> = tables.collect();
    for table in catalog.into_iter().flat_map(|catalog| catalog.tables.values()) {
        for entries in table.indexes.iter().filter_map(|it| it.entries.as_ref()) {
            tables.push(TableFact {
                columns: format!("a global index of {}", table.name),
                keys: Vec::new(),
                ..fact(entries)
            });
        }
    }
    let name = |node| view.site.table().name(node);
    let shard = |node: &NodeId| {
        let machine = view.site.machine(*node);
        let reading = match machine {
            Some(Process::Shard(shard)) => shard.reading(),
            Some(Process::Gateway(_)) | None => 0,
        };
        ShardFact { name: name(*node), is_on: machine.is_some(), reading }
    };
    Some(SqlFact {
        name: view.spec.name.clone(),
        gateway: (name(gateway), machine.is_some()),
        shards: shards.iter().map(shard).collect(),
        replicas,
        tables,
        busy: machine.map_or((0, 0), |it| it.busy()),
        open: machine.map_or_else(Vec::new, |it| it.sessions().iter().map(open).collect()),
    })
}
