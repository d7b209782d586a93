//! What a statement has come to.

use crate::shard::{Answer, Request};
use crate::value::Row;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// What a statement has come to.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reply {
    /// The names of the columns; none if it gives no rows.
    pub columns: Vec<String>,
    /// The rows.
    pub rows: Vec<Row>,
    /// What was done, as PostgreSQL says it: `INSERT 3`.
    pub done: String,
    /// What went over the wire for it.
    pub traffic: Traffic,
}

/// What went over the wire between a gateway and its shards.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// How often the gateway asked and waited.
    pub rounds: u64,
    /// How many messages went, questions and answers.
    pub messages: u64,
    /// How many rows they carried.
    pub rows: u64,
    /// How many bytes they had.
    pub bytes: u64,
    /// Whether its plan reads from all of several shards.
    pub scatters: bool,
}

impl Traffic {
    /// Counts questions of one round.
    pub fn asked(&mut self, requests: &[(usize, Request)]) {
        self.rounds += 1;
        self.messages += requests.len() as u64;
        self.rows += requests.iter().map(|(_, it)| it.rows()).sum::<u64>();
        self.bytes += requests.iter().map(|(_, it)| it.bytes()).sum::<u64>();
    }

    /// Counts answers.
    pub fn answered(&mut self, answers: &[Answer]) {
        self.messages += answers.len() as u64;
        self.rows += answers.iter().map(Answer::rows).sum::<u64>();
        self.bytes += answers.iter().map(Answer::bytes).sum::<u64>();
    }

    /// In one line.
    #[must_use]
    pub fn shown(&self) -> String {
        let Self { rounds, messages, rows, bytes, .. } = self;
        format!(
            "{rounds} rounds, {messages} messages, {rows} rows and {bytes} bytes between gateway and shards"
        )
    }
}
