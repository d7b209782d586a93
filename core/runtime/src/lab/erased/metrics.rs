//! Erased lab-specific metrics.

use super::{Message, Note, Typed};
use crate::client::measure::Ended;
use crate::lab::{Alert, Lab, Measure, Setup};
use crate::metric::Common;
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use core::ops::DerefMut;
use dyn_clone::DynClone;
use shardlab_base::number::Number;
use shardlab_base::{NodeId, Span, Time};

handle! {
    /// The lab-specific metrics of one cluster.
    Folds(Box<dyn DynMetrics>) for L::Counts
}

impl Folds {
    pub(super) fn get_mut<L: Lab>(&mut self) -> Option<&mut L::Counts> {
        Typed::<L, _>::downcast_mut(&mut *self.0)
    }
}

impl DerefMut for Folds {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut *self.0
    }
}

/// Object-safe form of `MetricsCollector` and `Setup::record_processing`.
pub trait DynMetrics: Any + Debug + DynClone {
    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common);
    fn ended(&mut self, ended: &Ended, at: Time);
    fn worked(&mut self, message: &Message, took: Span, at: Time);
    fn alerts(&self, now: Time) -> Vec<Alert>;
    fn of_node(&self, word: &str, node: NodeId) -> Option<Number>;
    fn of_name(&self, word: &str, name: &str) -> Option<Number>;
    fn nothing(&self, word: &str) -> Option<&'static str>;
    fn evidence(&self, word: &str, common: &Common) -> Option<u32>;
}

dyn_clone::clone_trait_object!(DynMetrics);

impl<L: Lab> DynMetrics for Typed<L, L::Counts> {
    fn fold(&mut self, node: NodeId, at: Time, seq: u32, note: &Note, common: &mut Common) {
        if let Some(event) = note.get::<L>() {
            self.0.fold(node, at, seq, event, common);
        }
    }

    fn ended(&mut self, ended: &Ended, at: Time) {
        self.0.ended(ended, at);
    }

    fn worked(&mut self, message: &Message, took: Span, at: Time) {
        if let Some(message) = message.get::<L>() {
            L::Spec::worked(&mut self.0, message, took, at);
        }
    }

    fn alerts(&self, now: Time) -> Vec<Alert> {
        self.0.alerts(now)
    }

    fn of_node(&self, word: &str, node: NodeId) -> Option<Number> {
        self.0.of_node(word, node)
    }

    fn of_name(&self, word: &str, name: &str) -> Option<Number> {
        self.0.of_name(word, name)
    }

    fn nothing(&self, word: &str) -> Option<&'static str> {
        self.0.nothing(word)
    }

    fn evidence(&self, word: &str, common: &Common) -> Option<u32> {
        self.0.evidence(word, common)
    }
}
