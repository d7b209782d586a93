//! The button that relieves a hot key.
//!
//! One key lives on one shard, so more machines cannot share its load. Either fewer requests must
//! reach that shard, or its leader must get faster. A SQL cluster is therefore offered a cache, and
//! a key-value store, which promises linearizable reads, a bigger machine.

use shardlab_runtime::session::Session;

use super::{Setting, Widget, workload};
use crate::Kind;
use crate::live::Past;
use crate::parts::PartChange;
use crate::statement::statements;

/// A node's slowdown at its normal speed, in percent.
const NORMAL_SPEED: u32 = 100;

/// An action that applies or removes the cure for a hot key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cure {
    pub label: &'static str,
    /// The cure's price, in a few words.
    pub note: &'static str,
    pub statement: String,
    /// The cluster option that the statement needs, or an empty string.
    pub requires: &'static str,
}

/// The cure to offer below `settings`, if a key is hot or a cure is in force.
#[must_use]
pub fn cure(session: &Session, past: &Past, settings: &[Setting]) -> Option<Cure> {
    let slider = settings.iter().find(|setting| setting.widget == Widget::HotKeySlider)?;
    let is_hot = slider.position() > 0;
    let all = statements(session.text());
    let mut clusters = all.iter().filter(|line| Kind::of(line).is_some_and(Kind::is_cluster));
    let (Some(cluster), None) = (clusters.next(), clusters.next()) else { return None };
    match Kind::of(cluster)? {
        Kind::Sql => {
            let table = workload::cacheable_table(past.running(&all, Kind::Workload)?.start)?;
            let has_node = cluster.has_any(&["cache", "caches"]);
            remove_cache(past, session.text(), &table)
                .or_else(|| is_hot.then(|| add_cache(&table, has_node)))
        }
        Kind::Shards if cluster.has_any(&["request"]) => {
            let key = &slider.control.hot_key.as_ref()?.key;
            downgrade(session).or_else(|| upgrade(session, key).filter(|_| is_hot))
        }
        _ => None,
    }
}

fn add_cache(table: &str, has_cache_node: bool) -> Cure {
    Cure {
        label: "Cache the reads",
        note: if has_cache_node { "Reads can be 1 s stale." } else { "Reruns with a cache node." },
        statement: format!("cache {table}"),
        requires: "1 cache",
    }
}

pub(crate) fn remove_cache(past: &Past, text: &str, table: &str) -> Option<Cure> {
    let caches = past.parts(text, &["cache"]);
    let mut in_force = caches.iter().filter(|cache| !cache.is_removed && cache.part.name == table);
    let statement = in_force.find_map(|cache| cache.statement(PartChange::Remove))?;
    Some(Cure { label: "Remove the cache", note: "Reads can be stale.", statement, requires: "" })
}

/// Speeds up the machine that leads the group of `key`.
pub(crate) fn upgrade(session: &Session, key: &str) -> Option<Cure> {
    let lookup = session.locate_key(key).into_iter().next()?;
    let group = lookup.steps.into_iter().find(|step| step.label == "group")?.value;
    let statement = format!("node {group}.leader slow 0.25x");
    Some(Cure {
        label: "Upgrade its machine",
        note: "A key cannot be split.",
        statement,
        requires: "",
    })
}

/// Returns the upgraded machines to their normal speed, if there are any.
pub(crate) fn downgrade(session: &Session) -> Option<Cure> {
    let nodes = session.snapshot().nodes;
    let upgraded = nodes.iter().filter(|node| node.cpu_slowdown_percent < NORMAL_SPEED);
    let names: Vec<&str> = upgraded.map(|node| node.name.as_str()).collect();
    (!names.is_empty()).then(|| Cure {
        label: "Remove the upgrade",
        note: "It runs 4× as fast.",
        statement: format!("node {} slow none", names.join(" ")),
        requires: "",
    })
}
