//! Folds ALTER SEQUENCE into the sequence's CREATE statement, for `Definitions`.
//!
//! CREATE SEQUENCE accepts each option only once, so a new value must replace the old one. For
//! example, `CREATE SEQUENCE s INCREMENT 2 CYCLE` and `ALTER SEQUENCE s NO CYCLE` become
//! `create sequence s increment 2 no cycle`.

use crate::SchemaImporter;
use crate::lexer::{Token, tokenize};
use crate::reader::TokenReader;
use alloc::vec::Vec;

/// The words with which an option can begin.
const OPTION_KEYWORDS: [&str; 9] =
    ["no", "as", "increment", "minvalue", "maxvalue", "start", "restart", "cache", "cycle"];

/// The number of tokens in `CREATE SEQUENCE name`.
const HEAD_TOKENS: usize = 3;

/// One option of a sequence, such as `INCREMENT BY 2` or `NO CYCLE`.
struct SequenceOption {
    /// The setting that the option changes, without any NO.
    keyword: &'static str,
    tokens: Vec<Token>,
}

/// Returns `None` if the tokens hold an action that a definition cannot express.
fn read_options(tokens: &[Token]) -> Option<Vec<SequenceOption>> {
    let mut reader = TokenReader::new(tokens);
    let mut options = Vec::new();
    while reader.peek().is_some() {
        let start = reader.tokens;
        reader.eat(&["no"]);
        let mut keyword = reader.eat_any(&OPTION_KEYWORDS)?;
        reader.skip_to(&OPTION_KEYWORDS);
        let mut tokens = reader.consumed_since(start).to_vec();
        // A definition has no current value, so it starts where the sequence is to restart.
        if keyword == "restart" {
            let [first, _value, ..] = &mut tokens[..] else { return None };
            keyword = "start";
            first.text = keyword.into();
        }
        options.push(SequenceOption { keyword, tokens });
    }
    Some(options)
}

impl SchemaImporter {
    /// Applies the options in `action` to the sequence `name`. Returns `None` if the sequence is
    /// unknown, or if the action is not a list of options.
    pub(crate) fn amend_sequence(&mut self, name: &str, action: &str) -> Option<()> {
        let index = self.sequences.iter().position(|sequence| sequence.name == name)?;
        let mut statement = tokenize(&self.sequences[index].sql);
        let mut options = read_options(statement.get(HEAD_TOKENS..)?)?;
        for change in read_options(&tokenize(action))? {
            options.retain(|option| option.keyword != change.keyword);
            options.push(change);
        }
        statement.truncate(HEAD_TOKENS);
        statement.extend(options.into_iter().flat_map(|option| option.tokens));
        self.sequences[index].sql = self.translate(&statement);
        Some(())
    }
}
