//! Finds the moment of each beat by running the step's scenario.
//!
//! The page must know where a beat stops before it plays there, or it could not choose a speed. The
//! narrator therefore runs its own copy of the scenario ahead of the reader. It takes the cues in
//! order, and seeks each event after the previous stop. For example, two cues that both say
//! `event "leader"` stop at the first election and at the second.
//!
//! The work is done in short slices, so that a browser can draw between them. `shardlab course`
//! uses the same narrator, so a lesson that passes the check stops at the same moments on the page.

use std::collections::BTreeMap;

use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::evidence::Target;
use shardlab_runtime::session::{EventView, Session};

use crate::cue::{EventPattern, Moment, describe_event};
use crate::{Beat, Section, figure};

/// The simulated time that one call of [`Narrator::advance`] covers at most.
const SLICE: Duration = Duration::millis(10);

/// The place of one beat in the run.
#[derive(Clone, Debug, PartialEq)]
pub struct Stop {
    pub at: Time,
    /// The event that the cue named.
    pub event: Option<EventView>,
    /// The cue's highlights, with `leader` and `it` replaced by the names of nodes.
    pub highlights: Vec<Target>,
    /// The values of the beat's figures and meters at this moment, by metric.
    pub figures: BTreeMap<String, String>,
}

/// The outcome of one slice of the narrator's work.
pub enum Narration {
    Searching,
    Found(Stop),
    /// Every beat has been found.
    Finished,
}

/// A run of a section's scenario that is on its way to the next beat.
pub struct Narrator<'s> {
    session: Session,
    beats: Vec<Beat<'s>>,
    next_beat: usize,
    /// The sequence number of the first event that the next cue may match.
    next_event: u32,
}

impl<'s> Narrator<'s> {
    #[must_use]
    pub fn new(labs: Registry, section: &'s Section) -> Self {
        let session = Session::open(labs, section.scenario.as_deref().unwrap_or_default());
        Self { session, beats: section.beats(), next_beat: 0, next_event: 0 }
    }

    /// Does one slice of work. An error says why the next beat has no place in the run.
    pub fn advance(&mut self) -> Result<Narration, String> {
        let Some(beat) = self.beats.get(self.next_beat).copied() else {
            return Ok(Narration::Finished);
        };
        let number = self.next_beat + 1;
        let stop = self.approach(beat).map_err(|error| format!("beat {number}: {error}"))?;
        self.next_beat += usize::from(stop.is_some());
        Ok(stop.map_or(Narration::Searching, Narration::Found))
    }

    /// Runs at most one slice towards the beat's moment, and returns the stop once it is there.
    fn approach(&mut self, beat: Beat<'_>) -> Result<Option<Stop>, String> {
        if self.session.is_endless() {
            return Err("a narrated scenario must end".into());
        }
        let target = match &beat.cue.moment {
            Moment::Event { pattern, delay } => {
                let event = self.approach_event(pattern, *delay)?;
                return event.map(|event| self.stop_here(beat, Some(event))).transpose();
            }
            Moment::Stay => return self.stop_here(beat, None).map(Some),
            Moment::At(time) => *time,
            Moment::End => self.session.end(),
        };
        if !(self.session.now()..=self.session.end()).contains(&target) {
            return Err("its time is before the previous beat or after the end of the run".into());
        }
        if self.session.now() < target {
            self.run_slice(target)?;
            return Ok(None);
        }
        // Events that are due at this very instant belong to the picture.
        self.session.seek(target);
        self.next_event = self.session.seq_after(target);
        self.stop_here(beat, None).map(Some)
    }

    /// Searches the events so far, and either stops at the match or runs another slice.
    fn approach_event(
        &mut self,
        pattern: &EventPattern,
        delay: Duration,
    ) -> Result<Option<EventView>, String> {
        let unread = self.next_event..self.session.seq_after(self.session.now());
        self.next_event = unread.end.max(unread.start);
        let mut events = unread.filter_map(|seq| self.session.event(seq));
        let Some(event) = events.find(|event| pattern.matches(&describe_event(event))) else {
            if self.session.now() >= self.session.end() {
                return Err(format!("no event after the previous beat matches \"{}\"", pattern.0));
            }
            return self.run_slice(self.session.end()).map(|()| None);
        };
        let moment = event.at + delay;
        if moment > self.session.end() {
            return Err("its time is after the end of the run".into());
        }
        self.session.seek(moment);
        // Without a delay, the next cue may name another event of the same instant.
        self.next_event =
            if moment == event.at { event.seq + 1 } else { self.session.seq_after(moment) };
        Ok(Some(event))
    }

    /// Fails if the run makes no progress, as when it was truncated, so that no caller loops forever.
    fn run_slice(&mut self, limit: Time) -> Result<(), String> {
        let before = self.session.now();
        self.session.seek((before + SLICE).min(limit));
        let is_stuck = self.session.now() == before && before < self.session.end();
        if is_stuck { Err("the run stops before this moment".into()) } else { Ok(()) }
    }

    fn stop_here(&self, beat: Beat<'_>, event: Option<EventView>) -> Result<Stop, String> {
        let mut figures = BTreeMap::new();
        for name in beat.metrics() {
            let value = figure::measure_now(&self.session, &name)
                .ok_or_else(|| format!("the run has no metric `{name}` at this moment"))?;
            figures.insert(name, value);
        }
        let mut highlights = Vec::new();
        for target in &beat.cue.highlights {
            match target {
                Target::Node(name) => highlights.extend(self.nodes_named(name, event.as_ref())?),
                _ => highlights.push(target.clone()),
            }
        }
        Ok(Stop { at: self.session.now(), event, highlights, figures })
    }

    fn nodes_named(&self, name: &str, event: Option<&EventView>) -> Result<Vec<Target>, String> {
        let targets: Vec<Target> = match name {
            "it" => event.map(|event| Target::Node(event.node_name.clone())).into_iter().collect(),
            "leader" => {
                let leaders =
                    self.session.snapshot().nodes.into_iter().filter(|node| node.is_leader);
                leaders.map(|node| Target::Node(node.name)).collect()
            }
            _ => vec![Target::Node(name.to_owned())],
        };
        if targets.is_empty() { Err(format!("`node {name}` names no node")) } else { Ok(targets) }
    }
}
