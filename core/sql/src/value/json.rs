//! JSONB documents.

use alloc::string::String;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Json(pub String);

impl Json {
    #[must_use]
    pub fn to_text(&self) -> String {
        self.0.clone()
    }

    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.0.len() as u64 + 4
    }
}
