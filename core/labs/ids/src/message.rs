//! Timers and trace events of ID generators, which receive no messages or requests.

use super::maker::Trouble;
use alloc::rc::Rc;
use alloc::vec::Vec;
use shardlab_base::Form;
use shardlab_base::hash::tagged;
use shardlab_ids::Kind;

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

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Request {}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Timer {
    /// The next batch is due.
    Next = 3,
}

#[derive(Clone, Debug)]
pub enum Note {
    Made(Rc<Made>),
    Trouble(Trouble),
}

tagged!(Note {
    18 Made(a),
    19 Trouble(a),
});

/// The result of one tick.
#[derive(Clone, Debug, Hash)]
pub struct Made {
    pub kind: Kind,
    pub number: u32,
    pub page: u32,
    /// In generation order.
    pub ids: Vec<u128>,
    pub refused: u32,
    /// Requests newly deferred in this tick.
    pub waits: u32,
}

/// The disk write: the total number of IDs issued.
#[derive(Clone, Copy, Debug)]
pub struct Given(pub u32);
