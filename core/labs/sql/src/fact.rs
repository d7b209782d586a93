//! View models of a gateway and its shards.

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

/// A node's state as label-value pairs.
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

/// Describes the durable state of a node that is down.
#[must_use]
pub fn on_disk(config: &Config, held: &Held) -> Option<String> {
    match config {
        Config::Gateway(_) => Some(String::from("what tables there are")),
        Config::Shard { .. } => Some(
            held.shelf.as_ref().map_or_else(|| String::from("nothing"), |it| tables(&it.store)),
        ),
    }
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct SqlFact {
    pub name: String,
    /// The gateway's node name, and whether it is up.
    pub gateway: (String, bool),
    /// Storage nodes: the first replica of every shard, then the second, and so on.
    pub shards: Vec<ShardFact>,
    /// Replicas per shard.
    pub replicas: u32,
    pub tables: Vec<TableFact>,
    /// Numbers of in-flight and queued statements.
    pub busy: (usize, usize),
    /// One line per open transaction, naming the clients that block it.
    pub open: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardFact {
    pub name: String,
    pub is_on: bool,
    pub reading: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct TableFact {
    pub name: String,
    pub columns: String,
    /// Empty for a global index.
    pub keys: Vec<String>,
    /// The sharding rule, such as `by hash of customer`.
    pub spread: String,
    /// The product whose hash function is emulated, if any.
    pub product: Option<&'static str>,
    /// Row count per node.
    pub rows: Vec<u64>,
    /// Size per node.
    pub bytes: Vec<u64>,
    /// Row count excluding copies.
    pub count: u64,
}

/// A shard's store, read from its disk if the node is down.
pub(super) fn store(view: View<'_, Process>, node: NodeId) -> Option<&Store> {
    match view.site.machine(node) {
        Some(Process::Shard(shard)) => Some(shard.store()),
        Some(Process::Gateway(_)) => None,
        None => {
            view.site.durable(node).and_then(|held| held.shelf.as_ref()).map(|shelf| &shelf.store)
        }
    }
}

/// Rows and bytes of a table on one node.
fn held(view: View<'_, Process>, node: NodeId, table: &str) -> (u64, u64) {
    store(view, node)
        .and_then(|store| store.part(table))
        .map_or((0, 0), |part| (part.len() as u64, part.bytes))
}

fn open((person, whom): &(Rc<str>, Vec<Rc<str>>)) -> String {
    match whom.as_slice() {
        [] => format!("{person} is in a transaction"),
        whom => format!("{person} waits for {}", whom.join(" and ")),
    }
}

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
