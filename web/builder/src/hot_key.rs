//! The control that sends a share of the requests to one key of the user's choice.
//!
//! The option `hot-key 7 gets 50%` has two inputs: a menu for the share and a text field for the
//! key. Each writes the whole option and keeps the other's value. For example, typing 9 yields
//! `hot-key 9 gets 50%`, after which the menu offers "90% on key 9".

use shardlab_base::text::token::{quoted, tokenize};

use crate::controls::Kind;
use crate::form::{Choice, ControlView};
use crate::statement::join;

pub(crate) const LABEL: &str = "Hot key";
pub(crate) const NONE: &str = "no hot-key";
const SHARES: [&str; 2] = ["50%", "90%"];

/// The text field in which the user names the hot key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HotKeyInput {
    /// The key without quotes. It is empty while no key is hot.
    pub key: String,
    /// The rest of the option, such as `gets 50%`.
    share: String,
    /// SQL workloads number their keys, whereas key-value traffic names them.
    is_numeric: bool,
}

impl HotKeyInput {
    /// The key that the menu offers until the user has chosen one.
    #[must_use]
    pub fn example(&self) -> &'static str {
        if self.is_numeric { "1" } else { "user:1" }
    }

    /// The control's value that gives the present key, or else the example, another share.
    pub(crate) fn value_with_share(&self, percent: u32) -> Option<String> {
        let key = if self.key.is_empty() { self.example() } else { &self.key };
        Self { share: format!("gets {percent}%"), ..self.clone() }.value_for(key).ok()
    }

    /// The control's value after the user has typed `key`. An empty key ends the hot key.
    ///
    /// # Errors
    /// Explains why the text is no key. The scenario's parser checks the key's range later.
    pub fn value_for(&self, key: &str) -> Result<String, &'static str> {
        let token = match key.trim() {
            "" => return Ok(NONE.to_owned()),
            key if !self.is_numeric => {
                quoted(key).ok_or("a key cannot contain a quotation mark")?
            }
            key if key.bytes().all(|byte| byte.is_ascii_digit()) => key.to_owned(),
            _ => return Err("the key must be a positive whole number"),
        };
        Ok(format!("hot-key {token} {}", self.share))
    }
}

/// Gives the control its text field, and a choice for each share of the current key.
pub(crate) fn complete(control: &mut ControlView, kind: Kind) {
    let is_numeric = kind == Kind::Workload;
    let mut input =
        HotKeyInput { key: String::new(), share: format!("gets {}", SHARES[0]), is_numeric };
    let mut name = input.example();
    let mut token = if is_numeric { name.to_owned() } else { format!("\"{name}\"") };
    let lines = tokenize(&control.value);
    if let Some([keyword, key, share @ ..]) = lines.first().map(|line| line.tokens.as_slice())
        && keyword.raw == "hot-key"
    {
        name = key.unquoted();
        token = String::from(key.raw);
        input = HotKeyInput { key: name.to_owned(), share: join(share), is_numeric };
    }
    let noun = if is_numeric { "key " } else { "" };
    for share in SHARES {
        let value = format!("hot-key {token} gets {share}");
        // The current value is already listed, but under its scenario text.
        control.choices.retain(|choice| choice.value != value);
        control.choices.push(Choice { value, label: format!("{share} on {noun}{name}") });
    }
    control.hot_key = Some(input);
}

#[cfg(test)]
mod tests {
    use shardlab::LABS;

    use super::LABEL;
    use crate::{Change, apply, sections};

    fn type_key(text: &str, key: &str) -> Result<String, String> {
        let mut section = sections(text).pop().unwrap();
        let value = section.controls.pop().unwrap().hot_key.unwrap().value_for(key)?;
        Ok(apply(LABS, text, section.id, Change::Set { label: LABEL, value: &value })?.text)
    }

    #[test]
    fn the_key_and_its_share_change_independently() {
        let text = type_key("raft 3 nodes\ntraffic web: hot-key k7 gets 30%\n", "a, b").unwrap();
        assert!(text.contains("hot-key \"a, b\" gets 30%"), "{text}");
        let control = sections(&text).pop().unwrap().controls.pop().unwrap();
        assert_eq!(control.choices.last().unwrap().value, "hot-key \"a, b\" gets 90%");
        assert!(type_key(&text, "").unwrap().contains("no hot-key"));
        assert!(type_key(&text, "a\"b").is_err());
    }

    #[test]
    fn a_sql_key_is_the_number_of_a_row() {
        let text = "sql 2 shards\nworkload bank, 100 accounts\n";
        assert!(type_key(text, " 7 ").unwrap().contains("hot-key 7 gets 50%"));
        for key in ["0", "101", "ann", "1 gets 5%, hot-key 2"] {
            assert!(type_key(text, key).is_err(), "{key}");
        }
    }
}
