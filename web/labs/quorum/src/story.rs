//! Puts one write and the read that followed it into words.
//!
//! A workload's values are random, and their versions are long timestamps. The story therefore
//! numbers the versions that occur in it from the oldest, so that a stale read is "wrote v2, read
//! v1". Times count from the start of the write. The crate root defines the terms.

use shardlab_layout::palette::hue_color;
use std::collections::BTreeSet;

use shardlab_lab_quorum::view::quorum_sets::{
    Participant, QuorumSet, QuorumSetsView, ReadResult, StaleCause, ValueView,
};
use shardlab_layout::picture::model::{Note, Tone};
use shardlab_layout::unit;
use shardlab_ui::player::session::Time;
use shardlab_ui::views::display::short_name;

/// The requests that the picture shows.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Story {
    pub(crate) sets: QuorumSetsView,
    /// Whether to show what each machine stores now. Under traffic that would only confuse, because
    /// later writes have replaced the one shown.
    pub(crate) shows_present: bool,
}

/// An event in the race between the write and the read.
pub(crate) struct Moment {
    pub(crate) at: Time,
    pub(crate) note: Note,
}

pub(crate) fn is_member(set: Option<&QuorumSet>, node: &Participant) -> bool {
    set.is_some_and(|set| set.members.contains(&node.node))
}

impl Story {
    pub(crate) fn new(sets: QuorumSetsView, is_key_selected: bool) -> Self {
        let shows_present =
            !sets.key.is_empty() && (is_key_selected || !sets.is_busy || sets.read.is_none());
        Self { sets, shows_present }
    }

    /// A value as the picture shows it. A generated one is numbered by its age within this story.
    pub(crate) fn name(&self, value: &ValueView) -> String {
        match value {
            ValueView::Absent => "nothing".to_owned(),
            ValueView::Deleted => "tombstone".to_owned(),
            ValueView::Text(text) => text.clone(),
            ValueView::Generated { version } => {
                format!("v{}", self.versions().range(..*version).count() + 1)
            }
        }
    }

    /// The written value has the first color, and any other one the second.
    pub(crate) fn hue(&self, value: &ValueView) -> Option<String> {
        let written = self.sets.write.as_ref().and_then(|set| set.value.as_ref());
        (*value != ValueView::Absent)
            .then(|| hue_color(usize::from(written.is_some_and(|written| written != value))))
    }

    fn versions(&self) -> BTreeSet<u64> {
        let QuorumSetsView { write, read, nodes, .. } = &self.sets;
        let results = write.iter().chain(read).filter_map(|set| set.value.as_ref());
        let answers = nodes.iter().filter_map(|node| node.answer.as_ref());
        let stored = nodes.iter().filter(|_| self.shows_present).map(|node| &node.stored);
        let versions = results.chain(answers).chain(stored).filter_map(|value| match value {
            ValueView::Generated { version } => Some(*version),
            _ => None,
        });
        versions.collect()
    }

    /// The time from the start of the first request until `at`. The plus sign distinguishes it from
    /// the times of the run.
    pub(crate) fn elapsed(&self, at: Time) -> String {
        let first = self.sets.write.as_ref().or(self.sets.read.as_ref());
        match first.map_or(0, |set| at.since(set.started_at).0) {
            micros @ ..999_500 => format!("+{} ms", (micros + 500) / 1_000),
            micros => format!("+{}", unit::time(micros.max(1_000_000) as f64)),
        }
    }

    pub(crate) fn is_in_both_sets(&self, node: &Participant) -> bool {
        is_member(self.sets.write.as_ref(), node) && is_member(self.sets.read.as_ref(), node)
    }

    /// The value that `node` contributed to the read. A coordinator's own copy is in no message.
    /// But if it stored the write, and the read returned nothing newer, then that was its answer.
    pub(crate) fn answer<'s>(&'s self, node: &'s Participant) -> Option<&'s ValueView> {
        node.answer.as_ref().or_else(|| {
            let written = self.sets.write.as_ref()?.value.as_ref()?;
            let returned = self.sets.read.as_ref()?.value.as_ref()?;
            let has_kept_write = self.is_in_both_sets(node) && node.stored != ValueView::Absent;
            (has_kept_write && written == returned).then_some(written)
        })
    }

    /// Whether the write reached `node` after its whole set, by enough to show in the rounded times.
    pub(crate) fn got_write_later(&self, node: &Participant) -> bool {
        let Some(arrival) = node.write_arrived_at else { return false };
        let writers =
            self.sets.nodes.iter().filter(|other| is_member(self.sets.write.as_ref(), other));
        let mut arrivals = writers.filter_map(|writer| writer.write_arrived_at);
        arrivals.all(|at| at < arrival && self.elapsed(at) != self.elapsed(arrival))
    }

    /// Whether every replica had the write before `read` began, so that any set would have found it.
    fn had_write_spread(&self, read: &QuorumSet) -> bool {
        let mut replicas = self.sets.nodes.iter().filter(|node| node.is_replica);
        replicas.all(|node| node.write_arrived_at.is_some_and(|at| at < read.started_at))
    }

    /// The moments that decide the race, in order of time. They are the write's arrival at the last
    /// machine that it waited for, and the same for the read. If the read missed the write, a third
    /// moment shows the write reaching the reader's machine too late. A machine in both sets takes
    /// precedence, because it carries the value from the write to the read.
    pub(crate) fn moments(&self) -> Option<Vec<Moment>> {
        let QuorumSetsView { write, read, nodes, .. } = &self.sets;
        let writers = nodes.iter().filter(|node| is_member(write.as_ref(), node));
        let readers = nodes.iter().filter(|node| is_member(read.as_ref(), node));
        let writer = writers.max_by_key(|node| {
            (self.is_in_both_sets(node), node.write_arrived_at.map(|at| at.0))
        })?;
        let reader = readers
            .max_by_key(|node| (self.is_in_both_sets(node), node.read_arrived_at.map(|at| at.0)))?;
        let written = write.as_ref()?.value.as_ref()?;
        let (verb, value) = match written {
            ValueView::Deleted => ("applies", "the delete".to_owned()),
            _ if self.is_write_superseded() => ("receives", self.name(written)),
            _ => ("stores", self.name(written)),
        };
        let answer =
            self.answer(reader).map_or_else(|| "the read".to_owned(), |answer| self.name(answer));
        let (writer_name, reader_name) = (short_name(&writer.name), short_name(&reader.name));
        let moment =
            |at: Time, tone: Tone, text: String| Moment { at, note: Note::new(tone, text) };
        let tone = if self.has_missed_write() { Tone::Fault } else { Tone::Neutral };
        let mut moments = vec![
            moment(writer.write_arrived_at?, Tone::Moved, format!("{writer_name} {verb} {value}")),
            moment(reader.read_arrived_at?, tone, format!("{reader_name} answers {answer}")),
        ];
        if let Some(at) = reader.write_arrived_at
            && self.has_missed_write()
            && !self.is_in_both_sets(reader)
        {
            moments.push(moment(at, Tone::Neutral, format!("{value} reaches {reader_name}")));
        }
        moments.sort_by_key(|moment| moment.at.0);
        Some(moments)
    }

    /// Two sets drawn from N replicas share a member if their sizes add up to more than N. For
    /// example, a write to two of three replicas leaves only one without it, too few for a read of two.
    fn must_overlap(&self) -> bool {
        self.sets.read_quorum + self.sets.write_quorum > self.sets.replicas
    }

    /// What the configured quorums promise, or how they let this read miss the write.
    pub(crate) fn headline(&self) -> String {
        let QuorumSetsView { write_quorum, read_quorum, replicas, is_sloppy, .. } = self.sets;
        if is_sloppy {
            return format!("A write needs any {write_quorum} of the machines, replicas or not");
        }
        let writers = self.names(|node| is_member(self.sets.write.as_ref(), node));
        let overlaps = self.sets.nodes.iter().any(|node| self.is_in_both_sets(node));
        if self.has_missed_write() && !overlaps && !writers.is_empty() {
            let readers = self.names(|node| is_member(self.sets.read.as_ref(), node));
            return format!("The write waited for {writers}, the read for {readers}: no overlap");
        }
        let promise = if self.must_overlap() { "must overlap" } else { "can miss a write" };
        format!("Writing {write_quorum} and reading {read_quorum} of {replicas} copies {promise}")
    }

    /// The inequality behind the headline, and how the latest reads have fared.
    pub(crate) fn rule(&self) -> String {
        let QuorumSetsView { write_quorum, read_quorum, replicas, .. } = self.sets;
        let sign = if self.must_overlap() { '>' } else { '≤' };
        let mut requests = self.sets.write.iter().chain(&self.sets.read);
        let scope = if requests.any(|set| set.level.is_some()) { "Default: " } else { "" };
        let mut rule = format!("{scope}W + R = {write_quorum} + {read_quorum} {sign} {replicas}");
        let reads = &self.sets.recent_reads;
        let count = |wanted: ReadResult| reads.iter().filter(|result| **result == wanted).count();
        // An attempt without a quorum is retried, so counting it would overstate the failures.
        let answered = reads.len() - count(ReadResult::NoQuorum);
        // The verdict already counts the stale reads when one is shown.
        if answered > 0 && !self.sets.is_stale() {
            let last = unit::quantity(answered as u64, "reads");
            rule += &format!(" · Last {last}: {} stale", count(ReadResult::Stale));
        }
        rule
    }

    /// Whether the read succeeded, and yet returned only values from before the write.
    pub(crate) fn has_missed_write(&self) -> bool {
        let sets = &self.sets;
        let succeeded =
            |set: &Option<QuorumSet>| set.as_ref().is_some_and(|set| set.value.is_some());
        let is_scripted_miss = !sets.is_busy && !sets.read_covers_write;
        sets.is_stale() || (is_scripted_miss && succeeded(&sets.write) && succeeded(&sets.read))
    }

    /// Whether the read's replicas knew of a scripted write, but preferred another value. With skewed
    /// clocks, the winner may be an earlier write.
    pub(crate) fn is_write_superseded(&self) -> bool {
        let written = self.sets.write.as_ref().and_then(|set| set.value.as_ref());
        let returned = self.sets.read.as_ref().and_then(|set| set.value.as_ref());
        let (Some(ValueView::Text(written)), Some(ValueView::Text(siblings))) = (written, returned)
        else {
            return false;
        };
        self.sets.read_covers_write && !siblings.contains(written.as_str())
    }

    /// Whether `node` still stores the value that a read returned in place of the write.
    pub(crate) fn holds_stale_value(&self, node: &Participant) -> bool {
        let returned = self.sets.read.as_ref().and_then(|set| set.value.as_ref());
        // An absent record may be a later delete whose tombstone was purged.
        self.sets.is_stale() && node.stored != ValueView::Absent && returned == Some(&node.stored)
    }

    fn names(&self, is_wanted: impl Fn(&Participant) -> bool) -> String {
        let wanted = self.sets.nodes.iter().filter(|node| is_wanted(node));
        let names: Vec<&str> = wanted.map(|node| short_name(&node.name)).collect();
        match &names[..] {
            [others @ .., last] if !others.is_empty() => {
                format!("{} and {last}", others.join(", "))
            }
            _ => names.concat(),
        }
    }

    /// A sentence on what became of the write and the read.
    pub(crate) fn outcome(&self) -> Note {
        let key = &self.sets.key;
        let lost_hint_holders = self.names(|node| node.has_lost_hint);
        if !lost_hint_holders.is_empty() {
            let text = format!(
                "{lost_hint_holders} acknowledged the write of {key}, but kept no hint of it."
            );
            return Note::new(Tone::Fault, text);
        }
        let text = match (&self.sets.write, &self.sets.read) {
            (_, Some(QuorumSet { value: None, .. })) => {
                return Note::new(
                    Tone::Waiting,
                    format!("Too few replicas answered the read of {key}."),
                );
            }
            (Some(QuorumSet { value: None, .. }), _) => {
                return Note::new(
                    Tone::Waiting,
                    format!("Too few machines acknowledged the write of {key}."),
                );
            }
            (_, Some(read)) if let Some(cause) = self.sets.stale_cause => {
                self.stale_outcome(read, cause)
            }
            (None, None) => "Waiting for a read or a write.".to_owned(),
            (Some(write), None) => self.write_outcome(write),
            (None, Some(read)) => {
                format!(
                    "{} answered the read of {key}.",
                    self.names(|node| is_member(Some(read), node))
                )
            }
            (Some(write), Some(read)) => self.pair_outcome(write, read),
        };
        Note::new(if self.has_missed_write() { Tone::Fault } else { Tone::Neutral }, text)
    }

    fn write_outcome(&self, write: &QuorumSet) -> String {
        let key = &self.sets.key;
        let fallbacks = self.names(|node| !node.is_replica && is_member(Some(write), node));
        if fallbacks.is_empty() {
            let members = self.names(|node| is_member(Some(write), node));
            return format!("The write of {key} succeeded once {members} had stored it.");
        }
        format!("The write of {key} succeeded, because {fallbacks} stood in for a missing replica.")
    }

    fn stale_outcome(&self, read: &QuorumSet, cause: StaleCause) -> String {
        let readers = self.names(|node| is_member(Some(read), node));
        let shared = self.names(|node| self.is_in_both_sets(node));
        match cause {
            StaleCause::ReplicasLackedWrite if shared.is_empty() => {
                format!("A stale read: {readers} lacked an acknowledged write.")
            }
            StaleCause::ReplicasLackedWrite => {
                format!("The sets overlap at {shared}, but the write was no longer there.")
            }
            StaleCause::EarlierWriteWon => {
                "A stale read: clocks disagree, so an earlier write has won by timestamp."
                    .to_owned()
            }
            StaleCause::ClientKeptOlderSibling => {
                "A stale read: clocks disagree, so the client kept the earlier sibling.".to_owned()
            }
            StaleCause::Unknown => {
                format!("A stale read: {readers} returned an overwritten value.")
            }
        }
    }

    /// The outcome when both requests succeeded. An overlap does not settle it: a machine can lose a
    /// write, and a write also reaches the replicas that were too slow to join its set.
    fn pair_outcome(&self, write: &QuorumSet, read: &QuorumSet) -> String {
        let shared = self.names(|node| self.is_in_both_sets(node));
        let readers = self.names(|node| is_member(Some(read), node));
        let sets = &self.sets;
        if !shared.is_empty() {
            let consequence = if !sets.read_covers_write {
                "but the write was no longer there"
            } else if write.value == read.value && self.had_write_spread(read) {
                "so even an immediate read would have found the write"
            } else if write.value == read.value {
                "so the read found the write"
            } else if matches!(read.value, Some(ValueView::Generated { .. })) {
                "so the read found the write or one with a later timestamp"
            } else if self.is_write_superseded() {
                "but another write won with a higher version"
            } else {
                "and another write has competed with this one"
            };
            format!("The sets overlap at {shared}, {consequence}.")
        } else if sets.read_covers_write {
            "The sets do not overlap. The write just happened to arrive in time.".to_owned()
        } else {
            format!("The sets do not overlap, and {readers} answered without the write.")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use shardlab_ui::player::session::NodeId;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn stale_value_has_the_lower_number() {
        let [old, new] = [9_238, 11_593].map(|version| ValueView::Generated { version });
        let [read, write] = [&old, &new].map(|value| {
            Some(QuorumSet {
                members: Vec::new(),
                value: Some(value.clone()),
                level: None,
                client: NodeId(0),
                started_at: Time::ZERO,
            })
        });
        let story = Story::new(QuorumSetsView { write, read, ..QuorumSetsView::default() }, false);
        assert_eq!([story.name(&new), story.name(&old)], ["v2", "v1"]);
    }

    #[wasm_bindgen_test]
    fn sibling_is_not_superseded() {
        for (returned, expected) in [("first", true), ("first | second", false)] {
            let [write, read] = ["second", returned].map(|text| {
                Some(QuorumSet {
                    members: Vec::new(),
                    value: Some(ValueView::Text(text.to_owned())),
                    level: None,
                    client: NodeId(0),
                    started_at: Time::ZERO,
                })
            });
            let sets = QuorumSetsView {
                write,
                read,
                read_covers_write: true,
                ..QuorumSetsView::default()
            };
            assert_eq!(Story::new(sets, false).is_write_superseded(), expected);
        }
    }

    #[wasm_bindgen_test]
    fn overlap_is_credited_to_the_shared_machine() {
        let value = ValueView::Generated { version: 1 };
        let set = |members: [u32; 2], micros: u64| QuorumSet {
            members: members.map(NodeId).into(),
            value: Some(value.clone()),
            level: None,
            client: NodeId(0),
            started_at: Time(micros),
        };
        let node = |id: u32, written: u64, read: u64| Participant {
            node: NodeId(id),
            name: format!("n{id}"),
            is_replica: true,
            write_arrived_at: Some(Time(written)),
            read_arrived_at: Some(Time(read)),
            answer: (id == 3).then(|| value.clone()),
            stored: value.clone(),
            is_up_to_date: true,
            has_lost_hint: false,
        };
        let sets = QuorumSetsView {
            write: Some(set([1, 2], 0)),
            read: Some(set([2, 3], 609_000)),
            nodes: vec![node(1, 0, 637_000), node(2, 27_000, 609_000), node(3, 27_200, 636_000)],
            read_covers_write: true,
            ..QuorumSetsView::default()
        };
        let story = Story::new(sets, false);
        assert_eq!(story.moments().unwrap()[1].note.text, "n2 answers v1");
        assert!(!story.got_write_later(&story.sets.nodes[2]));
        assert!(story.outcome().text.contains("even an immediate read"));
        assert_eq!(story.elapsed(Time(27_000)), "+27 ms");
        assert!(!story.holds_stale_value(&story.sets.nodes[0]));
        let stale_cause = Some(StaleCause::ReplicasLackedWrite);
        let stale = Story::new(QuorumSetsView { stale_cause, ..story.sets }, false);
        assert!(stale.holds_stale_value(&stale.sets.nodes[0]));
    }
}
