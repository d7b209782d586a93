//! Anonymous rows.

use super::Value;
use crate::Dialect;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::hash::{Hash, Hasher};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    pub fields: Vec<Value>,
}

impl Record {
    #[must_use]
    pub fn to_text(&self) -> String {
        let texts: Vec<_> = self.fields.iter().map(|it| it.to_text(Dialect::Postgres)).collect();
        format!("({})", texts.join(","))
    }

    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        4 + self.fields.iter().map(Value::size_bytes).sum::<u64>()
    }
}

impl Hash for Record {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fields.iter().for_each(|it| it.hash(state));
    }
}
