//! Type-erased metrics, so that the runtime can hold the metrics of any lab behind one type.
//!
//! Each method forwards to its namesake in [`MetricsCollector`] or [`MetricHooks`], and ignores the
//! events and messages of other labs. [`super`] explains the pattern: a `handle!` wraps a trait
//! object, which is implemented for the lab's own value in a `Typed`.

use super::{Message, TraceEvent, Typed};
use crate::client::metrics::CompletedOp;
use crate::lab::hooks::Transmission;
use crate::lab::{
    Alert, ComputedMember, DataCounts, Lab, MetricHooks, MetricInput, MetricSubject,
    MetricsCollector,
};
use crate::metric::{Backlog, CommonMetrics, QueryResult};
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::number::Number;
use shardlab_base::{Duration, NodeId, Time};

handle! {
    /// The lab-specific metrics of one cluster.
    LabMetrics(Box<dyn DynMetrics>) for L::Metrics
}

impl LabMetrics {
    pub(super) fn get_mut<L: Lab>(&mut self) -> Option<&mut L::Metrics> {
        Typed::<L, _>::downcast_mut(&mut *self.0)
    }
}

impl DerefMut for LabMetrics {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe form of `MetricsCollector` and `MetricHooks`.
pub trait DynMetrics: Any + Debug + DynClone {
    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        trace_event: &TraceEvent,
        common: &mut CommonMetrics,
    );
    fn record_completion(&mut self, completed: &CompletedOp, at: Time);
    fn record_end(&mut self);
    fn record_sent(&mut self, message: &Message, transmission: Transmission);
    /// Records the time that a node spent processing a message.
    fn record_processing(&mut self, message: &Message, elapsed: Duration, at: Time);
    fn alerts(&self, now: Time) -> Vec<Alert>;
    fn data_counts(&self, shared: DataCounts) -> DataCounts;
    fn computed_members(&self) -> Vec<ComputedMember>;
    fn subject_metric(&self, metric: &str, subject: MetricSubject<'_>, now: Time)
    -> Option<Number>;
    /// The requests of the lab's own clients on which the metric depends.
    fn backlog(&self, metric: &str, object: Option<&str>, now: Time) -> Backlog;
    /// The reason why the metric's present value is unknown, if it is.
    fn unknown_value_reason(
        &self,
        metric: &str,
        object: Option<&str>,
        now: Time,
    ) -> Option<&'static str>;
    /// The exact value behind the metric `result`.
    fn query_result(&self, client: Option<&str>) -> Option<QueryResult>;
    /// The reason why the metric has no samples, if it has none.
    fn vacuous_reason(&self, metric: &str) -> Option<&'static str>;
    /// Sequence number of the trace event that best explains the metric.
    fn evidence(&self, metric: &str, common: &CommonMetrics) -> Option<u32>;
}

dyn_clone::clone_trait_object!(DynMetrics);

impl<L: Lab> DynMetrics for Typed<L, L::Metrics> {
    fn record_event(
        &mut self,
        node: NodeId,
        at: Time,
        seq: u32,
        trace_event: &TraceEvent,
        common: &mut CommonMetrics,
    ) {
        if let Some(event) = trace_event.get::<L>() {
            self.0.record_event(node, at, seq, event, common);
        }
    }

    fn record_completion(&mut self, completed: &CompletedOp, at: Time) {
        L::Spec::measure(&mut self.0, MetricInput::Completed { operation: completed, at });
    }

    fn record_end(&mut self) {
        L::Spec::measure(&mut self.0, MetricInput::Ended);
    }

    fn record_sent(&mut self, message: &Message, transmission: Transmission) {
        if let Some(message) = message.get::<L>() {
            L::Spec::measure(&mut self.0, MetricInput::Sent { message, transmission });
        }
    }

    fn record_processing(&mut self, message: &Message, elapsed: Duration, at: Time) {
        if let Some(message) = message.get::<L>() {
            L::Spec::measure(&mut self.0, MetricInput::Processed { message, elapsed, at });
        }
    }

    fn data_counts(&self, shared: DataCounts) -> DataCounts {
        self.0.data_counts(shared)
    }

    fn computed_members(&self) -> Vec<ComputedMember> {
        self.0.computed_members()
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        self.0.alerts(now)
    }

    fn subject_metric(
        &self,
        metric: &str,
        subject: MetricSubject<'_>,
        now: Time,
    ) -> Option<Number> {
        self.0.subject_metric(metric, subject, now)
    }

    fn backlog(&self, metric: &str, object: Option<&str>, now: Time) -> Backlog {
        self.0.backlog(metric, object, now)
    }

    fn unknown_value_reason(
        &self,
        metric: &str,
        object: Option<&str>,
        now: Time,
    ) -> Option<&'static str> {
        self.0.unknown_value_reason(metric, object, now)
    }

    fn query_result(&self, client: Option<&str>) -> Option<QueryResult> {
        self.0.query_result(client)
    }

    fn vacuous_reason(&self, metric: &str) -> Option<&'static str> {
        self.0.vacuous_reason(metric)
    }

    fn evidence(&self, metric: &str, common: &CommonMetrics) -> Option<u32> {
        self.0.evidence(metric, common)
    }
}
