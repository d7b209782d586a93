//! Answers the page's question "where does this key live?".
//!
//! Each simulated cluster explains its own lookup step by step. For comparison, the key is also
//! hashed as Redis Cluster, Cassandra and memcached would hash it, and by the textbook formula
//! `md5(key) % 2^32`, so that a reader can check the result against another implementation.

use super::run::Run;
use super::script::Script;
use crate::lab::KeyLocation;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use shardlab_base::hash::{HashFunction, md5, random_partitioner_token};
use shardlab_placement::explain::LookupStep;
use shardlab_placement::slots::{hash_tag, redis_slot};

/// The place of a key in one simulated cluster or real system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyLookupView {
    /// Name of the simulated cluster, or of a real system shown for comparison, such as Cassandra.
    pub system: String,
    /// The intermediate results, such as the key's hash.
    pub steps: Vec<LookupStep>,
    /// `None` for a real system, which has no nodes in the simulation.
    pub location: Option<ClusterLocation>,
}

/// The position and the nodes that a simulated cluster assigns to a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterLocation {
    /// The cluster's index in the scenario.
    pub cluster: usize,
    /// A ring position, or the number of a slot, range or shard, depending on the strategy.
    pub position: u64,
    /// The primary node; `None` if no node owns the key.
    pub owner: Option<String>,
    /// The replicas other than `owner`.
    pub other_replicas: Vec<String>,
}

/// Looks `key` up in each cluster that can locate keys, and then in the real systems.
#[must_use]
pub(super) fn locate_key(run: &Run, script: &Script, key: &str) -> Vec<KeyLookupView> {
    let mut views = Vec::new();
    for (index, spec) in script.scenario.clusters.iter().enumerate() {
        let state = run.clusters.get(index);
        let found = state.and_then(|state| state.locate_key(&run.world, &run.nodes, index, key));
        let Some(KeyLocation { position, lookup_steps, owners }) = found else {
            continue;
        };
        // An unnamed cluster is labeled with the keyword that declares it, such as `ring`.
        let keyword = spec.keyword();
        let system = if spec.name.is_empty() { String::from(keyword) } else { spec.name.clone() };
        let mut owners = owners.into_iter();
        let owner = owners.next();
        let location =
            ClusterLocation { cluster: index, position, owner, other_replicas: owners.collect() };
        views.push(KeyLookupView { system, steps: lookup_steps, location: Some(location) });
    }
    views.extend(real_system_lookups(key.as_bytes()));
    views
}

fn real_system_lookups(key: &[u8]) -> [KeyLookupView; 5] {
    let redis_steps = alloc::vec![
        LookupStep::new("hashed part", String::from_utf8_lossy(hash_tag(key)).into_owned()),
        LookupStep::new("slot", redis_slot(key).to_string()),
    ];
    let murmur_token = HashFunction::Cassandra.hash_bytes(key) as i64;
    let random_token = random_partitioner_token(key);
    let digest = md5(key);
    // Ketama reads the digest's first four bytes as a little-endian number.
    let ketama_point = u128::from_le_bytes(digest) as u32;
    // The textbook formula reads the whole digest as a big-endian number, and keeps the low bits.
    let textbook_point = u128::from_be_bytes(digest) as u32;

    let lookup = |system: &str, steps: Vec<LookupStep>| KeyLookupView {
        system: String::from(system),
        steps,
        location: None,
    };
    let one_step = |label: &'static str, value: String| alloc::vec![LookupStep::new(label, value)];
    [
        lookup("Redis Cluster", redis_steps),
        lookup("Cassandra, Murmur3", one_step("token", murmur_token.to_string())),
        lookup("Cassandra, random", one_step("token", random_token.to_string())),
        lookup("memcached, ketama", one_step("point", ketama_point.to_string())),
        lookup("md5(key) % 2^32", one_step("point", textbook_point.to_string())),
    ]
}
