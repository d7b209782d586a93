//! Arrays.

use super::Value;
use crate::Dialect;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Array {
    pub elements: Vec<Value>,
}

impl Array {
    #[must_use]
    pub fn to_text(&self) -> String {
        let texts: Vec<_> = self.elements.iter().map(|it| it.to_text(Dialect::Postgres)).collect();
        format!("{{{}}}", texts.join(","))
    }

    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        4 + self.elements.iter().map(Value::size_bytes).sum::<u64>()
    }
}

impl Hash for Array {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.elements.iter().for_each(|it| it.hash(state));
    }
}
