//! Requests and trace events of the analyzer, which has no messages, timers or disk.

use super::finding::{Finding, Revision};
use alloc::rc::Rc;
use shardlab_base::Form;
use shardlab_base::hash::tagged;

#[derive(Clone, Debug, Hash)]
pub enum Message {}

impl Message {
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match *self {}
    }

    #[must_use]
    pub fn form(&self) -> Form {
        match *self {}
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {}

#[derive(Clone, Debug)]
pub enum Write {}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Revise(Revision),
}

tagged!(Request {
    6 Revise(a),
});

#[derive(Clone, Debug)]
pub enum Note {
    Surveyed(Rc<Finding>),
}

tagged!(Note {
    14 Surveyed(a),
});
