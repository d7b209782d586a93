//! Checks that each beat of a section has a place in the run, and fits on the page.

use shardlab_base::Time;
use shardlab_runtime::lab::Registry;

use super::Report;
use crate::cue::describe_event;
use crate::grade::run;
use crate::narrator::{Narration, Narrator, Stop};
use crate::{Block, Section, sentences};

/// A longer text would push the picture off a phone's screen.
const MAX_WORDS_PER_BEAT: usize = 50;
/// A reader can hold one thought in mind while looking for it in the picture.
const MAX_SENTENCES_PER_BEAT: usize = 2;

impl Report {
    /// Checks the form of the beats, and then runs the narrator to find their stops. A flaw in one
    /// beat is recorded as a problem, whereas one that prevents narration is returned as an error.
    pub(super) fn check_beats(&mut self, labs: Registry, section: &Section) -> Result<(), String> {
        let beats = section.beats();
        if beats.is_empty() {
            let has_prediction = section.predictions().next().is_some();
            return if has_prediction {
                Err("a prediction belongs in a beat".into())
            } else {
                Ok(())
            };
        }
        if section.scenario.is_none() || section.task().is_some() || section.switch().is_some() {
            return Err(
                "a section with beats needs a `lab` block, and has no task or switch".into()
            );
        }
        if !matches!(section.blocks.first(), Some(Block::Cue(_))) {
            return Err("the text before the first cue would never be shown".into());
        }
        for (beat, number) in beats.iter().zip(1..) {
            let text = beat.text();
            if text.split_whitespace().count() > MAX_WORDS_PER_BEAT {
                self.problems.push(format!("beat {number} has over {MAX_WORDS_PER_BEAT} words"));
            }
            if sentences(&text).len() > MAX_SENTENCES_PER_BEAT {
                self.problems
                    .push(format!("beat {number} has over {MAX_SENTENCES_PER_BEAT} sentences"));
            }
            if beat.blocks.is_empty() || beat.predictions().count() > 1 {
                self.problems.push(format!("beat {number} is empty or has two predictions"));
            }
        }
        let mut narrator = Narrator::new(labs, section);
        let mut number = 0;
        loop {
            match narrator.advance()? {
                Narration::Searching => {}
                Narration::Found(stop) => {
                    number += 1;
                    self.notes.push(format!("beat {number} at {}", describe_stop(&stop)));
                }
                Narration::Finished => return Ok(()),
            }
        }
    }
}

fn describe_stop(stop: &Stop) -> String {
    let mut parts = vec![format_time(stop.at)];
    parts.extend(stop.event.as_ref().map(describe_event));
    parts.extend(stop.figures.iter().map(|(name, value)| format!("{name} = {value}")));
    parts.join("; ")
}

/// The exact time, in the notation of a cue.
fn format_time(Time(micros): Time) -> String {
    format!("{}.{:03}ms", micros / 1_000, micros % 1_000)
}

/// Every event of the scenario's run, with its time and the words by which a cue can name it.
pub fn list_events(labs: Registry, scenario: &str) -> Result<Vec<String>, String> {
    let session = run(labs, scenario)?;
    let events = (0..session.seq_after(session.end())).filter_map(|seq| session.event(seq));
    Ok(events
        .map(|event| format!("{} {}", format_time(event.at), describe_event(&event)))
        .collect())
}
