//! Counts how often the token is passed on in the toy lab's token ring.

use crate::TokenEvent;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Time};
use shardlab_runtime::lab::MetricsCollector;
use shardlab_runtime::metric::CommonMetrics;

/// The metrics of one ring, accumulated from its trace events.
#[derive(Clone, Debug, Default)]
pub struct TokenMetrics {
    pub passes: u64,
    /// The sequence number of the trace event of the latest pass.
    last_pass_seq: Option<u32>,
}

impl MetricsCollector for TokenMetrics {
    type Event = TokenEvent;

    fn record_event(
        &mut self,
        _: NodeId,
        _: Time,
        seq: u32,
        event: &TokenEvent,
        _: &mut CommonMetrics,
    ) {
        match event {
            TokenEvent::Passed(_) => {
                self.passes += 1;
                self.last_pass_seq = Some(seq);
            }
            TokenEvent::Acquired(_) => {}
        }
    }

    /// The sequence number of the trace event that explains the value of the metric `name`.
    fn evidence(&self, name: &str, _: &CommonMetrics) -> Option<u32> {
        self.last_pass_seq.filter(|_| name == "passes")
    }

    /// The value of the metric `name` over several clusters, or `None` if this lab has no such
    /// metric.
    fn aggregate<'m>(
        name: &str,
        clusters: &(impl Iterator<Item = &'m Self> + Clone),
        _: Time,
    ) -> Option<Number> {
        (name == "passes")
            .then(|| Number::count(clusters.clone().map(|metrics| metrics.passes).sum()))
    }
}
