//! The invariants of a cluster of programs.
//!
//! The lab cannot know what a program is meant to do, so its clients say so. These invariants turn
//! their reports into verdicts, and `transactions` checks their history for isolation anomalies.
//! The runtime checks `linearizable`, as it does for the built-in stores.
//!
//! No invariant depends on what the program under test says about itself. It is judged only by its
//! replies and by whether it halts.

mod transactions;

use crate::Process;
use crate::language::keywords::{
    CORRECT_REPLIES, ISOLATED_HISTORY, NO_PROGRAM_ERRORS, TESTS_FINISHED,
};
use crate::system::halt::Halt;
use crate::system::message::ProgramEvent;
use crate::system::protocol::TaskStage;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::NodeTable;
use shardlab_base::number::pluralize;
use shardlab_runtime::lab::{
    ClusterView, Coverage, EventMeta, Invariant, InvariantKind, Monitor, MonitorResult,
    Observation, Observed,
};
use shardlab_runtime::metric::CommonMetrics;
use transactions::{IsolationFinding, TransactionLog};

/// The first halt of a cluster.
#[derive(Clone, Debug)]
pub(crate) struct HaltRecord {
    pub(crate) event: EventMeta,
    pub(crate) reason: Halt,
}

/// The first failed check of a cluster.
#[derive(Clone, Debug)]
struct Complaint {
    seq: u32,
    text: Rc<str>,
}

/// Watches one cluster during a run.
#[derive(Clone, Debug, Default)]
pub struct ProgramMonitor {
    pub(crate) halt: Option<HaltRecord>,
    complaint: Option<Complaint>,
    has_passed_check: bool,
    started_tasks: u64,
    finished_tasks: u64,
    transactions: TransactionLog,
    /// Set when the run ends.
    isolation: Option<IsolationFinding>,
}

impl Monitor<Process> for ProgramMonitor {
    fn observe(
        &mut self,
        meta: EventMeta,
        observation: Observation<'_, Process>,
        _: &ClusterView<'_, Process>,
        _: &mut CommonMetrics,
    ) -> MonitorResult {
        let Observation::Lab(event) = observation else { return MonitorResult::default() };
        let mut violated = false;
        match event {
            ProgramEvent::Halted(reason) if self.halt.is_none() => {
                self.halt = Some(HaltRecord { event: meta, reason: reason.clone() });
                violated = true;
            }
            ProgramEvent::CheckFailed(text) if self.complaint.is_none() => {
                self.complaint = Some(Complaint { seq: meta.seq, text: text.clone() });
                violated = true;
            }
            ProgramEvent::CheckPassed => self.has_passed_check = true,
            ProgramEvent::Task(TaskStage::Started) => self.started_tasks += 1,
            ProgramEvent::Task(TaskStage::Finished) => self.finished_tasks += 1,
            event => self.transactions.observe(meta.seq, event),
        }
        MonitorResult { violated, metrics_changed: false }
    }

    fn finish(&mut self, cluster: &ClusterView<'_, Process>, _: &mut CommonMetrics) {
        let config = cluster.nodes().find_map(|node| cluster.config(node));
        self.isolation = Some(match config.and_then(|config| config.topology.isolation) {
            Some(level) => self.transactions.check(level),
            None => {
                IsolationFinding::Untested("the `program` statement names no `isolation` level")
            }
        });
    }
}

impl ProgramMonitor {
    fn unfinished_tasks(&self) -> u64 {
        self.started_tasks.saturating_sub(self.finished_tasks)
    }
}

/// A property that a scenario can `expect` of a cluster of programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProgramInvariant {
    NoProgramErrors,
    CorrectReplies,
    TestsFinished,
    IsolatedHistory,
}

impl ProgramInvariant {
    fn describe_cluster(self, monitor: &ProgramMonitor, nodes: &NodeTable) -> String {
        match self {
            Self::NoProgramErrors => match &monitor.halt {
                Some(halt) => format!("{} halted: {}", nodes.name(halt.event.node), halt.reason),
                None => String::from("no program halted"),
            },
            Self::CorrectReplies => match &monitor.complaint {
                // The verdict adds its own full stop.
                Some(complaint) => complaint.text.trim_end_matches('.').into(),
                None => String::from("no check failed"),
            },
            Self::TestsFinished => {
                let tasks = pluralize(monitor.started_tasks, "task");
                format!("{} of {tasks} finished", monitor.finished_tasks)
            }
            Self::IsolatedHistory => match &monitor.isolation {
                Some(IsolationFinding::Held(text) | IsolationFinding::Violated { text, .. }) => {
                    text.clone()
                }
                Some(IsolationFinding::Untested(_)) | None => String::from("not checked"),
            },
        }
    }
}

impl Invariant<Process> for ProgramInvariant {
    fn from_keyword(keyword: &str) -> Option<Self> {
        Some(match keyword {
            NO_PROGRAM_ERRORS => Self::NoProgramErrors,
            CORRECT_REPLIES => Self::CorrectReplies,
            TESTS_FINISHED => Self::TestsFinished,
            ISOLATED_HISTORY => Self::IsolatedHistory,
            _ => return None,
        })
    }

    fn kind(self) -> InvariantKind {
        match self {
            Self::NoProgramErrors | Self::CorrectReplies => InvariantKind::Safety,
            Self::TestsFinished => InvariantKind::State,
            Self::IsolatedHistory => InvariantKind::History,
        }
    }

    fn holds(self, cluster: Observed<'_, Process>) -> bool {
        let monitor = cluster.monitor;
        match self {
            Self::NoProgramErrors => monitor.halt.is_none(),
            Self::CorrectReplies => monitor.complaint.is_none(),
            Self::TestsFinished => monitor.unfinished_tasks() == 0,
            Self::IsolatedHistory => {
                !matches!(monitor.isolation, Some(IsolationFinding::Violated { .. }))
            }
        }
    }

    fn coverage(self, cluster: Observed<'_, Process>) -> Coverage {
        let monitor = cluster.monitor;
        Coverage::from_gap(match self {
            Self::NoProgramErrors => None,
            Self::CorrectReplies => (!monitor.has_passed_check && monitor.complaint.is_none())
                .then_some("no client checked a reply"),
            Self::TestsFinished => {
                (monitor.started_tasks == 0).then_some("no client called `test.run`")
            }
            Self::IsolatedHistory => match monitor.isolation {
                None => Some("the history is checked when the run ends"),
                Some(IsolationFinding::Untested(reason)) => Some(reason),
                Some(IsolationFinding::Held(_) | IsolationFinding::Violated { .. }) => None,
            },
        })
    }

    /// Describes the first cluster that violates the invariant, or else the first of all.
    fn describe(self, clusters: &[Observed<'_, Process>], nodes: &NodeTable) -> String {
        let worst = clusters.iter().min_by_key(|cluster| self.holds(**cluster));
        worst.map_or_else(String::new, |cluster| self.describe_cluster(cluster.monitor, nodes))
    }

    fn evidence(self, clusters: &[Observed<'_, Process>]) -> Vec<u32> {
        let evidence = |monitor: &ProgramMonitor| match (self, &monitor.isolation) {
            (Self::NoProgramErrors, _) => monitor.halt.as_ref().map(|halt| halt.event.seq),
            (Self::CorrectReplies, _) => monitor.complaint.as_ref().map(|complaint| complaint.seq),
            (Self::IsolatedHistory, Some(IsolationFinding::Violated { seq, .. })) => *seq,
            (Self::IsolatedHistory | Self::TestsFinished, _) => None,
        };
        clusters.iter().filter_map(|cluster| evidence(cluster.monitor)).collect()
    }
}
