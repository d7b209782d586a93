//! Texts that differ in one value, each run to its end: what a curve is read from.

use super::edit::with_seed;
use super::source::Files;
use super::{MetricFact, Session};
use crate::scenario::vary::variants;
use crate::text::quantity::quantity;
use alloc::rc::Rc;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// A family of texts on its way to the end of the last.
#[derive(Clone, Debug)]
pub struct Family {
    texts: Vec<(String, String)>,
    next: usize,
    running: Option<Session>,
    files: Rc<Files>,
}

/// One text of a family, run to its end.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// What is its own.
    pub value: String,
    /// The same as a number, if it is one, in its base unit; times in microseconds.
    pub amount: Option<f64>,
    /// The text.
    pub text: String,
    /// What was measured.
    pub figures: Vec<MetricFact>,
    /// That its run was cut before its end, in words.
    pub cut: Option<String>,
}

impl Family {
    /// The texts of the quantity that varies in a text; empty if none does.
    #[must_use]
    pub fn of(text: &str) -> Self {
        Self { texts: variants(text), next: 0, running: None, files: Rc::default() }
    }

    /// The same text with so many seeds, from one on.
    #[must_use]
    pub fn seeds(text: &str, count: u64) -> Self {
        let seeded = |seed: u64| (seed.to_string(), with_seed(text, seed));
        Self {
            texts: (1..=count).map(seeded).collect(),
            next: 0,
            running: None,
            files: Rc::default(),
        }
    }

    /// The same of a text that reads keys from files.
    #[must_use]
    pub fn reading(self, files: Rc<Files>) -> Self {
        Self { files, ..self }
    }

    /// How many texts there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.texts.len()
    }

    /// True if there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.texts.is_empty()
    }

    /// True once all have been run.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.next == self.texts.len()
    }

    /// Works on by so many events; a member once it has been run to its end.
    pub fn step(&mut self, most: u32) -> Option<Member> {
        let (value, text) = self.texts.get(self.next)?;
        let session = self
            .running
            .get_or_insert_with(|| Session::open_in_steps_with(text, self.files.clone()));
        if !session.compute_onwards(most) {
            return None;
        }
        let amount = quantity(value).map(|quantity| {
            let scale = if quantity.unit == crate::text::quantity::Unit::Time { 1.0 } else { 1e6 };
            quantity.millionths as f64 / scale
        });
        let member = Member {
            value: value.clone(),
            amount,
            text: text.clone(),
            figures: session.final_metrics(),
            cut: session.truncated().map(|cut| cut.words()),
        };
        self.running = None;
        self.next += 1;
        Some(member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
end      3s
ring     a: 4 nodes
traffic  c: 100/s, 100% put
vary     rate 50/s 200/s
";

    fn members(mut family: Family) -> Vec<Member> {
        let mut members = Vec::new();
        while !family.is_done() {
            members.extend(family.step(500));
        }
        members
    }

    fn figure(member: &Member, name: &str) -> i64 {
        member.figures.iter().find(|one| one.name == name).map_or(-1, |one| one.value / 1_000_000)
    }

    #[test]
    fn a_text_that_varies_is_run_once_for_each_value() {
        let members = members(Family::of(TEXT));
        assert_eq!(
            members.iter().map(|it| it.amount).collect::<Vec<_>>(),
            [Some(50.0), Some(200.0)]
        );
        let operations = |at: usize| figure(&members[at], "operations");
        assert!(operations(0) > 100 && operations(1) > 3 * operations(0));
    }

    #[test]
    fn every_text_has_the_keys_of_the_file() {
        let text = "place ring, 4 nodes\nload file \"t.csv\" column \"id\"\nvary nodes 2 4\n";
        let mut files = Files::new();
        files.insert("t.csv".into(), b"id\na\nb\nc\n"[..].into());
        let files = Rc::new(files);
        for family in [Family::of(text), Family::seeds(text, 2)] {
            let members = members(family.reading(files.clone()));
            assert_eq!(members.iter().map(|it| figure(it, "keys")).collect::<Vec<_>>(), [3, 3]);
        }
    }

    #[test]
    fn seeds_differ_and_the_first_is_the_text_itself() {
        let members = members(Family::seeds(TEXT, 3));
        assert_eq!(members.len(), 3);
        let mut session = Session::open(TEXT);
        while !session.compute(10_000) {}
        assert_eq!(members[0].figures, session.final_metrics());
    }
}
