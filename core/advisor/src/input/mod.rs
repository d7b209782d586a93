use crate::model::*;
use alloc::string::String;
use alloc::vec::Vec;
/// Reads files in any order, each in chunks. Errors name the file.
#[derive(Default)]
pub struct Reader {}
impl Reader {
    pub fn begin_file(&mut self, _name: &str) {}
    pub fn push(&mut self, _chunk: &[u8]) -> Result<(), String> {
        todo!()
    }
    pub fn end_file(&mut self) -> Result<(), String> {
        todo!()
    }
    pub fn finish(self) -> Result<Input, String> {
        todo!()
    }
}
/// Reads pairs of name and contents.
pub fn read_all(_files: &[(&str, &[u8])]) -> Result<Input, String> {
    todo!()
}
/// Replaces each `$n` of a template.
pub fn instantiate(_sql: &str, _arguments: &[String]) -> String {
    todo!()
}
/// Drops rows and replaces every literal, for share links.
pub fn redact(_input: &Input) -> Input {
    todo!()
}
