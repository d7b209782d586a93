//! EXPLAIN output as text or JSON. ANALYZE adds actual per-shard counts to the estimates.

use super::change::told;
use super::read::Read;
use super::{Reply, Traffic};
use crate::parse::statement::Explain;
use crate::spread::Note;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// The size of one shard's response for one stage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Actual {
    pub(super) stage: usize,
    pub(super) shard: usize,
    pub(super) rows: u64,
    pub(super) bytes: u64,
}

impl Read {
    /// Renders the plan. For ANALYZE, `run` holds the result row count and the network traffic.
    pub(super) fn explained(&self, explain: Explain, run: Option<(usize, &Traffic)>) -> Reply {
        if explain.json {
            let measured = run.map(|(count, Traffic { rounds, messages, rows, bytes, .. })| {
                format!(r#","rows":{count},"traffic":{{"rounds":{rounds},"messages":{messages},"rows":{rows},"bytes":{bytes}}}"#)
            });
            let plan = self.json(&self.plan().below);
            return told(vec![format!(r#"{{"plan":{plan}{}}}"#, measured.unwrap_or_default())]);
        }
        let mut plan = self.plan().clone();
        self.annotate(&mut plan);
        let mut lines = plan.lines();
        if let Some((rows, traffic)) = run {
            lines.push(format!("measured: {rows} rows in the end; {}", traffic.shown()));
        }
        told(lines)
    }

    /// Sums a node's statistics per shard over all rounds. `None` if the node is not a stage or the
    /// query was not analyzed.
    fn sent_for(&self, note: &Note) -> Option<Vec<Actual>> {
        let (stage, mut sums) = (note.stage?, Vec::<Actual>::new());
        for one in self.actual.as_ref()?.iter().filter(|it| it.stage == stage) {
            match sums.iter_mut().find(|it| it.shard == one.shard) {
                Some(sum) => (sum.rows, sum.bytes) = (sum.rows + one.rows, sum.bytes + one.bytes),
                None => sums.push(*one),
            }
        }
        Some(sums)
    }

    fn annotate(&self, note: &mut Note) {
        if let Some(sent) = self.sent_for(note) {
            note.text += &format!("; actual: {} rows", sent.iter().map(|it| it.rows).sum::<u64>());
            for it in sent {
                note.text += &format!(", {} from n{}", it.rows, it.shard + 1);
            }
        }
        note.below.iter_mut().for_each(|it| self.annotate(it));
    }

    fn json(&self, notes: &[Note]) -> String {
        let shard = |Actual { shard, rows, bytes, .. }: &Actual| {
            format!(r#"{{"shard":"n{}","rows":{rows},"bytes":{bytes}}}"#, shard + 1)
        };
        let mut objects = Vec::new();
        for note in notes {
            let mut object = String::from(r#"{"step":""#);
            for letter in note.text.chars() {
                match letter {
                    '"' | '\\' | '\0'..' ' => object += &format!("\\u{:04x}", u32::from(letter)),
                    _ => object.push(letter),
                }
            }
            object.push('"');
            if let Some(sent) = self.sent_for(note) {
                let sent: Vec<String> = sent.iter().map(shard).collect();
                object += &format!(r#","actual":[{}]"#, sent.join(","));
            }
            objects.push(format!(r#"{object},"inputs":{}}}"#, self.json(&note.below)));
        }
        format!("[{}]", objects.join(","))
    }
}
