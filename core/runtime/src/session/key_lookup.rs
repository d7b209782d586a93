//! Answers the page's question "where does this key live?".
//!
//! Each simulated cluster explains its own lookup step by step. For comparison, the key is also
//! hashed as Redis Cluster, Cassandra and memcached would hash it, so that a reader can check the
//! result against a real system.

use super::run::Run;
use super::script::Script;
use crate::lab::KeyLocation;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::hash::{HashFunction, md5, random_partitioner_token};
use shardlab_placement::slots::{hash_tag, redis_slot};

/// The place of a key in one simulated cluster or real system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLookupView {
    /// Name of the simulated cluster, or of a real system shown for comparison, such as Cassandra.
    pub system: String,
    /// Cluster index; `None` for a real system.
    pub cluster: Option<usize>,
    /// Ring position, slot or range index, depending on the strategy; zero for a real system.
    pub position: u64,
    /// The steps of the lookup as `(label, value)`.
    pub steps: Vec<(&'static str, String)>,
    /// The primary node; empty for a real system.
    pub owner: String,
    /// The replicas other than `owner`.
    pub other_replicas: Vec<String>,
}

#[must_use]
pub(super) fn locate_key(run: &Run, script: &Script, key: &str) -> Vec<KeyLookupView> {
    let mut views = Vec::new();
    for (index, spec) in script.scenario.clusters.iter().enumerate() {
        let state = run.clusters.get(index);
        let found = state.and_then(|state| state.locate_key(&run.world, &run.nodes, index, key));
        let Some(KeyLocation { position, lookup_steps, owners: mut names }) = found else {
            continue;
        };
        let owner = if names.is_empty() { String::new() } else { names.remove(0) };
        // An unnamed cluster is labeled with the keyword that declares it, such as `ring`.
        let keyword = spec.lab_spec.capabilities().keyword(&spec.common);
        let system = if spec.name.is_empty() { String::from(keyword) } else { spec.name.clone() };
        views.push(KeyLookupView {
            system,
            cluster: Some(index),
            position,
            steps: lookup_steps.into_iter().map(|step| (step.label, step.value)).collect(),
            owner,
            other_replicas: names,
        });
    }
    views.extend(real_system_lookups(key));
    views
}

fn real_system_lookups(key: &str) -> Vec<KeyLookupView> {
    let mut views = Vec::new();
    let real_system = |system: &str, steps: Vec<(&'static str, String)>| KeyLookupView {
        system: String::from(system),
        cluster: None,
        position: 0,
        steps,
        owner: String::new(),
        other_replicas: Vec::new(),
    };
    let hashed_part = String::from_utf8_lossy(hash_tag(key.as_bytes())).into_owned();
    views.push(real_system(
        "Redis Cluster",
        alloc::vec![("hashed part", hashed_part), ("slot", redis_slot(key.as_bytes()).to_string())],
    ));
    let token = HashFunction::Cassandra.hash_bytes(key.as_bytes()) as i64;
    views.push(real_system("Cassandra, Murmur3", alloc::vec![("token", token.to_string())]));
    let token = random_partitioner_token(key.as_bytes());
    views.push(real_system("Cassandra, random", alloc::vec![("token", token.to_string())]));
    // Ketama reads the digest's first four bytes as a little-endian number. The remainder modulo
    // 2^32 is its last four bytes, read as a big-endian number.
    let digest = md5(key.as_bytes());
    let point = u128::from_le_bytes(digest) as u32;
    views.push(real_system("memcached, ketama", alloc::vec![("point", point.to_string())]));
    let point = u128::from_be_bytes(digest) as u32;
    views.push(real_system("md5(key) % 2^32", alloc::vec![("point", point.to_string())]));
    views
}
