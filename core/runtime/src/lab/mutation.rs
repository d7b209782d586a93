//! Byzantine modifications of in-flight messages.

use alloc::rc::Rc;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageMutation {
    Term(u32),
    Value(Rc<str>),
}
