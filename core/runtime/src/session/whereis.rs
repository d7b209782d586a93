//! Shows where a key is placed by each cluster and by real systems' hash functions.

use super::run::Run;
use super::script::Script;
use crate::lab::Found;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::hash::{Family, md5, random_token};
use shardlab_placement::slots::{redis_slot, tag};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WhereFact {
    /// Name of the cluster or real system.
    pub rule: String,
    /// Cluster index; `None` for a real system.
    pub cluster: Option<usize>,
    /// Ring position, slot or range index, depending on the strategy.
    pub place: u64,
    /// The steps of the lookup as `(label, value)`.
    pub steps: Vec<(&'static str, String)>,
    /// The primary node; empty if the rule has no nodes.
    pub owner: String,
    /// The replicas other than `owner`.
    pub copies: Vec<String>,
}

#[must_use]
pub(super) fn where_is(run: &Run, script: &Script, key: &str) -> Vec<WhereFact> {
    let mut facts = Vec::new();
    for (at, spec) in script.scenario.clusters.iter().enumerate() {
        let found = run.built.get(at).and_then(|it| it.find(&run.world, &run.nodes, at, key));
        let Some(Found { place, steps, owners: mut names }) = found else { continue };
        let owner = if names.is_empty() { String::new() } else { names.remove(0) };
        let word = spec.kind.capabilities().word(&spec.head);
        let rule = if spec.name.is_empty() { String::from(word) } else { spec.name.clone() };
        facts.push(WhereFact { rule, cluster: Some(at), place, steps, owner, copies: names });
    }
    let digest = md5(key.as_bytes());
    let [a, b, c, d, .., w, x, y, z] = digest;
    let product = |rule: &str, steps: Vec<(&'static str, String)>| WhereFact {
        rule: String::from(rule),
        cluster: None,
        place: 0,
        steps,
        owner: String::new(),
        copies: Vec::new(),
    };
    let tagged = String::from_utf8_lossy(tag(key.as_bytes())).into_owned();
    facts.push(product(
        "Redis Cluster",
        alloc::vec![("hashed part", tagged), ("slot", redis_slot(key.as_bytes()).to_string())],
    ));
    let token = Family::Cassandra.of(key.as_bytes()) as i64;
    facts.push(product("Cassandra, Murmur3", alloc::vec![("token", token.to_string())]));
    let token = random_token(key.as_bytes());
    facts.push(product("Cassandra, random", alloc::vec![("token", token.to_string())]));
    let point = u32::from_le_bytes([a, b, c, d]);
    facts.push(product("memcached, ketama", alloc::vec![("point", point.to_string())]));
    let point = u32::from_be_bytes([w, x, y, z]);
    facts.push(product("md5(key) % 2^32", alloc::vec![("point", point.to_string())]));
    facts
}
