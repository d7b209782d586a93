//! Byzantine modifications of in-flight messages.

use alloc::rc::Rc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageMutation {
    /// Replaces the message's Raft term.
    Term(u32),
    /// Replaces the value that the message carries.
    Value(Rc<str>),
}
