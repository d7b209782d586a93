//! The `explain` command, which shows the partitions that a query must read.
//!
//! A cluster with composite partitioning divides its keys in several levels, for example by region
//! and then by a hash of the user. `explain region = eu` reports that the query can skip the
//! partitions of all other regions. The pruning itself is in [`shardlab_placement::prune`].
//!
//! The answer depends only on the strategy, so the command also works on a simulated store that
//! uses composite partitioning.

use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_placement::Strategy;
use shardlab_placement::prune::{Condition, parse_conditions, prune};
use shardlab_runtime::lab::{ClusterSpec, CommandKind, ScriptEvent};

/// A parsed `explain` command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explain {
    /// The query's conditions, all of which a row must satisfy.
    conditions: Vec<Condition>,
}

impl Explain {
    pub(crate) const KIND: CommandKind = CommandKind::Report {
        applies_to: has_composite_partitioning,
        advice: "`explain` requires composite partitioning, such as `layered 4 nodes, user hash 4`",
    };

    /// Parses the rest of the line, which has a syntax of its own.
    pub(crate) fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let mut text = String::new();
        while let Some(token) = reader.next_token() {
            text.push_str(&token.closed());
            text.push(' ');
        }
        match parse_conditions(&text) {
            Ok(conditions) => Ok(Self { conditions }),
            Err(message) => reader.fail(message),
        }
    }

    /// Returns `None` unless the cluster uses composite partitioning.
    pub(crate) fn report(&self, cluster: &ClusterSpec) -> Option<ScriptEvent> {
        let Strategy::Layered { levels } = &cluster.common.strategy else { return None };
        let plan = prune(levels, &self.conditions);
        Some(ScriptEvent::Explained {
            touched: plan.scanned_partitions,
            total: plan.total_partitions,
            tree: plan.render().into(),
        })
    }
}

fn has_composite_partitioning(cluster: &ClusterSpec) -> bool {
    cluster.lab_spec.lab().uses_placement()
        && matches!(cluster.common.strategy, Strategy::Layered { .. })
}
