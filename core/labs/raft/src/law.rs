//! Exposes Raft's safety invariants to scenario expectations.
//!
//! The monitor inspects disks as well as trace events, because a buggy node or a disk that fakes
//! syncs can misreport its state. It also records each disk's committed prefix in the ledger, which
//! detects lost keys.

use super::kv::Kv;
use super::{Config, Note, Process};
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::{NodeId, NodeTable};
use shardlab_raft::disk::Damage;
use shardlab_raft::invariants as check;
use shardlab_raft::{self as raft, Membership};
use shardlab_runtime::lab::Invariant;
use shardlab_runtime::lab::Monitor;
use shardlab_runtime::lab::{Known, Moment, Seen, Site, Watched};
use shardlab_runtime::metric::Common;
use shardlab_sim::Fault;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Law {
    /// All of Raft's invariants together.
    Agreement,
    One(check::Law),
}

/// Checks one cluster's invariants after each event.
#[derive(Clone, Debug, Default)]
pub struct Laws(Box<check::Laws>);

impl Laws {
    fn note(
        &mut self,
        moment: Moment,
        note: &Note,
        site: &Site<'_, Process>,
        common: &mut Common,
    ) -> bool {
        let Moment { at, seq, node } = moment;
        match note {
            Note::Raft(note) => {
                let committed = self.0.committed();
                self.0.read(at, seq, node, note);
                let raft::Note::Committed { upto, counted } = note else { return false };
                if let Some(members) = counted {
                    self.committed(moment, *upto, members, site);
                }
                // Newly committed entries may have reached the disks earlier.
                let grown = self.0.committed() > committed;
                let all = site.nodes().take_while(|_| grown);
                all.fold(false, |counted, node| self.measure(node, site, common) | counted)
            }
            Note::Applied { index, digest, .. } | Note::Restored { index, digest, .. } => {
                self.0.applied(at, seq, node, *index, *digest);
                false
            }
            Note::TooStale { .. } | Note::Refused(_) => false,
        }
    }

    fn fault(
        &mut self,
        node: NodeId,
        fault: Fault,
        site: &Site<'_, Process>,
        common: &mut Common,
    ) -> bool {
        match fault {
            Fault::Started => self.0.started(node),
            Fault::Wiped => self.0.wiped(node),
            Fault::Unsynced { .. } => self.0.lied(node),
            Fault::Torn { .. } | Fault::Corrupted => {}
            _ => return false,
        }
        self.measure(node, site, common)
    }

    fn landed(&mut self, node: NodeId, site: &Site<'_, Process>) {
        let Some(disk) = site.durable(node) else { return };
        self.0.landed(node, disk.log.last());
        if site.disk(node).lie.is_some() {
            self.0.lied(node);
        }
    }

    /// Records how much of the committed log is on a replica's disk, and returns whether that
    /// changed.
    ///
    /// Writes that a faulty disk acknowledged without syncing count until a crash drops them: no
    /// event marks their eventual sync, and nothing is lost before the crash.
    fn measure(&self, node: NodeId, site: &Site<'_, Process>, common: &mut Common) -> bool {
        let replica = site.has(node) && matches!(site.config(node), Some(Config::Replica(_)));
        let Some(disk) = site.durable(node).filter(|_| replica) else { return false };
        let claimed = site.claimed(node);
        let disk = claimed.as_ref().unwrap_or(disk);
        let upto = match disk.damage == Damage::default() {
            true => self.0.covered(disk),
            false => self.0.covered(&disk.recover().durable),
        };
        if common.ledger.stored_upto(node) == Some(upto.0) {
            return false;
        }
        common.ledger.stored(node, upto.0, site.now());
        true
    }

    /// Checks that an entry committed by the leader is durable on a quorum.
    fn committed(
        &mut self,
        moment: Moment,
        upto: raft::Index,
        members: &Membership,
        site: &Site<'_, Process>,
    ) {
        let Moment { at, seq, node } = moment;
        let Some(Process::Replica(replica)) = site.machine(node) else { return };
        // The leader may have compacted its log in this step, but compaction retains the latest
        // entries.
        let Some(term) = replica.raft().log().term(upto) else { return };
        let mark = raft::EntryId::new(upto, term);
        let keeps = |voter: NodeId| {
            site.durable(voter).is_some_and(|disk: &raft::Durable<Kv>| {
                disk.replica == Some(members.replica_of(voter)) && disk.keeps(mark)
            })
        };
        self.0.on_disks(at, seq, node, mark, members, keeps);
    }
}

impl Monitor<Process> for Laws {
    fn read(
        &mut self,
        moment: Moment,
        seen: Seen<'_, Note>,
        site: &Site<'_, Process>,
        common: &mut Common,
    ) -> Watched {
        let broken = self.0.count();
        let counted = match seen {
            Seen::Client(_) => return Watched::default(),
            Seen::Own(note) => self.note(moment, note, site, common),
            Seen::Landed => {
                self.landed(moment.node, site);
                self.measure(moment.node, site, common)
            }
            Seen::Fault(fault) => self.fault(moment.node, fault, site, common),
        };
        Watched { broken: self.0.count() != broken, counted }
    }
}

type Of<'p> = Known<'p, Laws, super::measure::Measures>;

impl Law {
    fn broken(self, of: Of<'_>) -> Option<&check::Violation> {
        let mut violations = of.laws.0.violations().iter();
        match self {
            Self::Agreement => violations.next(),
            Self::One(law) => violations.find(|violation| violation.law == law),
        }
    }
}

impl Invariant<Process> for Law {
    fn named(word: &str) -> Option<Self> {
        Some(Self::One(match word {
            "agreement" => return Some(Self::Agreement),
            "one-leader" => check::Law::OneLeader,
            "one-vote" => check::Law::OneVote,
            "leader-appends" => check::Law::LeaderAppends,
            "log-matching" => check::Law::LogMatching,
            "leader-complete" => check::Law::LeaderComplete,
            "same-state" => check::Law::SameState,
            "committed-stays" => check::Law::CommittedStays,
            "no-way-back" => check::Law::NoWayBack,
            "stored" => check::Law::Stored,
            "same-digest" => check::Law::SameDigest,
            _ => return None,
        }))
    }

    fn is_at_end(self) -> bool {
        match self {
            Self::Agreement | Self::One(_) => false,
        }
    }

    fn holds(self, of: Of<'_>) -> bool {
        self.broken(of).is_none()
    }

    fn idle(self, of: Of<'_>) -> Option<&'static str> {
        let seen = of.laws.0.sometimes();
        let (words, exercised) = match self {
            Self::Agreement => ("nothing was agreed on", seen.commits > 0),
            Self::One(law) => law.exercised(&seen),
        };
        (!exercised && self.holds(of)).then_some(words)
    }

    fn measured(self, each: &[Of<'_>], nodes: &NodeTable) -> String {
        if let Some(first) = each.iter().find_map(|of| self.broken(*of)) {
            return format!("{}: {}", first.law.words(), named(&first.words, nodes));
        }
        let seen = || each.iter().map(|of| of.laws.0.sometimes());
        let leaders: u64 = seen().map(|seen| u64::from(seen.leaders)).sum();
        let commits: u64 = seen().map(|seen| seen.commits).sum();
        let election = if leaders == 1 { "election" } else { "elections" };
        let entry = if commits == 1 { "entry" } else { "entries" };
        format!("{leaders} {election}, {commits} {entry} committed, no invariant violated")
    }

    fn evidence(self, each: &[Of<'_>]) -> Vec<u32> {
        let first = each.iter().find_map(|of| self.broken(*of)).into_iter();
        first.flat_map(|violation| violation.before.into_iter().chain([violation.seq])).collect()
    }
}

/// Replaces each `#id` in a message with the node's name.
fn named(words: &str, nodes: &NodeTable) -> String {
    let mut text = String::with_capacity(words.len() + 8);
    let mut rest = words;
    while let Some((before, behind)) = rest.split_once('#') {
        text.push_str(before);
        let digits = behind.bytes().take_while(u8::is_ascii_digit).count();
        match behind[..digits].parse() {
            Ok(number) => text.push_str(&nodes.name(NodeId(number))),
            Err(_) => text.push('#'),
        }
        rest = &behind[digits..];
    }
    text.push_str(rest);
    text
}
