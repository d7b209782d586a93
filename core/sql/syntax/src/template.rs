//! Separates a statement into its form and its constants, so that a plan can be cached by the form.
//!
//! Applications send the same few statements again and again, with other values. For example,
//! `UPDATE t SET n = n + 5 WHERE id = 7` has the *template* `UPDATE t SET n = n + ? WHERE id = ?`,
//! and the *arguments* 5 and 7. Each `?` is a *slot*. The arguments of a prepared statement fill
//! slots in the same way.
//!
//! Only an operand of an operator, a branch of CASE or an item of IN or VALUES becomes a slot,
//! because no more than its type matters there. Other constants may decide what the statement means,
//! as in `ORDER BY 1`, `LIMIT 10` or `nextval('ids')`, so they remain part of the template.

use crate::Parser;
use crate::lexer::{Token, TokenKind, tokenize};
use crate::parameter::{Parameter, Parameters};
use crate::primary::number_value;
use crate::statement::Statement;
use alloc::boxed::Box;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;
use shardlab_sql_value::{Dialect, SqlResult, Type, Value};
use smallvec::SmallVec;

/// A longer statement is usually a bulk load, which is not repeated in the same form.
const MAX_TEMPLATE_BYTES: usize = 4_096;

const PLANNED_COMMANDS: [&str; 4] = ["select", "insert", "update", "delete"];
/// An operand follows each of these.
const OPERAND_KEYWORDS: [&str; 7] = ["where", "and", "or", "between", "when", "then", "else"];

/// The form of a SELECT, INSERT, UPDATE or DELETE, with the arguments of one execution.
#[derive(Debug, PartialEq)]
pub struct Template {
    /// Equal for two statements that differ only in the values of their arguments.
    pub key: String,
    slots: Vec<Slot>,
    text: Box<str>,
    dialect: Dialect,
    /// The parameters of a prepared statement.
    parameters: Vec<Rc<Parameter>>,
}

/// A constant that is not part of the template.
#[derive(Debug, PartialEq)]
struct Slot {
    /// The position of its last token.
    position: usize,
    has_sign: bool,
    value: Value,
    declared_type: Option<Type>,
}

impl Template {
    /// The template of `text`, which need not be parsed for this. `None` unless it is one statement
    /// of a kind whose plan can be cached.
    #[must_use]
    pub fn of(text: &str, dialect: Dialect) -> Option<Self> {
        if !is_any(text.trim_start().get(.."select".len())?, &PLANNED_COMMANDS) {
            return None;
        }
        Self::from_tokens(text, &tokenize(text, dialect).ok()?, dialect, /* parameters */ &[])
    }

    /// `tokens` are those of one statement in `source`, with the one that follows it.
    pub(crate) fn from_tokens(
        source: &str,
        tokens: &[Token],
        dialect: Dialect,
        parameters: &[Rc<Parameter>],
    ) -> Option<Self> {
        let lexeme = |position: usize| {
            let span = tokens[position].span;
            &source[span.start as usize..span.end as usize]
        };
        let [first, .., last, _] = tokens else { return None };
        let text = &source[first.span.start as usize..last.span.end as usize];
        if !is_any(lexeme(0), &PLANNED_COMMANDS) || text.len() > MAX_TEMPLATE_BYTES {
            return None;
        }
        let (mut key, mut slots) =
            (String::with_capacity(2 * text.len()), Vec::with_capacity(tokens.len() / 2));
        let (mut context, mut previous_word) = (SlotContext::default(), "");
        for (position, token) in tokens[..tokens.len() - 1].iter().enumerate() {
            let current = lexeme(position);
            let is_slot = || context.is_slot(lexeme(position - 1), lexeme(position + 1));
            let slot = |value| Slot { position, has_sign: false, value, declared_type: None };
            let slot = match &token.kind {
                // The planner evaluates these, with results or effects that differ each time.
                TokenKind::Word if is_any(current, &["default", "set_config"]) => return None,
                TokenKind::Number if is_slot() => {
                    let has_sign =
                        lexeme(position - 1) == "-" && precedes_operand(lexeme(position - 2));
                    Some(Slot { has_sign, ..slot(number_value(current, has_sign, dialect).ok()??) })
                }
                TokenKind::StringLiteral(text) if is_slot() => Some(slot(Value::text(text))),
                TokenKind::Parameter => {
                    let number: usize = current[1..].parse().ok()?;
                    let parameter = parameters.get(number.checked_sub(1)?)?;
                    let value = parameter.value.as_ref()?;
                    let declared_type = parameter.data_type.get();
                    write!(key, "{declared_type:?}").ok()?;
                    let fills_slot = is_slot() && slot_mark(value).is_some();
                    if !fills_slot {
                        write!(key, "{value:?}").ok()?;
                    }
                    fills_slot.then(|| Slot { declared_type, ..slot(value.clone()) })
                }
                // Only the parser can tell whether `?` is a parameter or an operator.
                TokenKind::Symbol(";" | "?") => return None,
                _ => None,
            };
            match slot.and_then(|slot| Some((slot_mark(&slot.value)?, slot))) {
                Some((mark, slot)) => {
                    key += mark;
                    slots.push(slot);
                }
                None => key += current,
            }
            key.push(' ');
            context.advance(token, current, previous_word);
            let is_name = matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent(_));
            previous_word = if is_name { current } else { "" };
        }
        // An error's position must refer to the text that the client has sent.
        let text = if source.trim() == text { source } else { text };
        Some(Self { key, slots, text: text.into(), dialect, parameters: parameters.into() })
    }

    pub fn arguments(&self) -> impl Iterator<Item = &Value> {
        self.slots.iter().map(|slot| &slot.value)
    }

    /// Parses the statement with its constants.
    pub fn parse(&self) -> SqlResult<Statement> {
        self.parser()?.parse_whole_statement()
    }

    /// Parses the statement with a parameter in each slot. This fails if the grammar needs the value
    /// of one.
    pub fn parse_generic(&self) -> SqlResult<Statement> {
        let mut parser = self.parser()?;
        for (index, slot) in self.slots.iter().enumerate().rev() {
            parser.tokens[slot.position].kind = TokenKind::Slot(index, slot.declared_type);
            if slot.has_sign {
                parser.tokens.remove(slot.position - 1);
            }
        }
        parser.parse_whole_statement()
    }

    fn parser(&self) -> SqlResult<Parser<'_>> {
        let mut parser = Parser::new(&self.text, self.dialect)?;
        parser.parameters = Some(Parameters::given(self.parameters.clone()));
        Ok(parser)
    }
}

fn is_operator(lexeme: &str) -> bool {
    matches!(
        lexeme.as_bytes(),
        [b'=' | b'<' | b'>' | b'+' | b'-' | b'*' | b'/' | b'%']
            | b"<>"
            | b"!="
            | b"<="
            | b">="
            | b"||"
    )
}

/// Whether an expression begins after `lexeme`. After a type's name, as in `date '2020-01-01'`, it
/// has begun already.
fn precedes_operand(lexeme: &str) -> bool {
    is_operator(lexeme)
        || matches!(lexeme.as_bytes(), b"(" | b",")
        || is_any(lexeme, &OPERAND_KEYWORDS)
}

/// Follows the tokens of a statement, to tell which constants may become slots.
#[derive(Default)]
struct SlotContext {
    /// The latest clause is one that computes values or tests rows.
    allows_slots: bool,
    /// RETURNING or an upsert's action has begun. Those are not part of the cached plan.
    is_past_plan: bool,
    /// For each open parenthesis, whether it holds the arguments of a function.
    calls: SmallVec<bool, 16>,
}

/// Whether `word` is one of `keywords`.
fn is_any(word: &str, keywords: &[&str]) -> bool {
    keywords.iter().any(|keyword| word.eq_ignore_ascii_case(keyword))
}

impl SlotContext {
    fn advance(&mut self, token: &Token, lexeme: &str, previous_word: &str) {
        match token.kind {
            // Many words are the names of columns, and none of these keywords has an underscore.
            TokenKind::Word if lexeme.as_bytes().contains(&b'_') => {}
            TokenKind::Word => {
                self.is_past_plan |= is_any(lexeme, &["returning", "conflict", "duplicate"]);
                self.allows_slots |= is_any(lexeme, &["where", "set", "values", "on", "having"]);
                self.allows_slots &= !is_any(lexeme, &["select", "by", "limit", "offset", "fetch"]);
            }
            TokenKind::Symbol("(") => {
                let is_call = if previous_word.is_empty() {
                    self.calls.last() == Some(&true)
                } else {
                    !is_any(previous_word, &["in", "values", "where", "and", "or"])
                };
                self.calls.push(is_call);
            }
            TokenKind::Symbol(")") => _ = self.calls.pop(),
            _ => {}
        }
    }

    /// Whether a constant between these two lexemes becomes a slot.
    fn is_slot(&self, previous: &str, next: &str) -> bool {
        let is_in_call = self.calls.last() != Some(&false);
        let is_whole_argument = is_in_call && matches!(previous, "(" | ",") && !is_operator(next);
        let is_operand = precedes_operand(previous) && !is_whole_argument && next != "::";
        self.allows_slots && !self.is_past_plan && is_operand
    }
}

/// A mark for the type of an argument. `None` keeps a rarer kind of value in the template.
fn slot_mark(value: &Value) -> Option<&'static str> {
    Some(match value {
        Value::Integer(number) if Type::of_integer_literal(*number) == Type::Integer => "?int",
        Value::Integer(_) => "?bigint",
        Value::Numeric(_) => "?numeric",
        Value::Real(_) => "?real",
        Value::Text(_) => "?text",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use crate::parse;
    use alloc::string::String;
    use shardlab_sql_value::Dialect;

    fn key(text: &str) -> Option<String> {
        let template = parse(text, Dialect::Postgres).unwrap().remove(0).template?;
        Some(template.key.replace(' ', ""))
    }

    #[test]
    fn only_operands_and_list_items_become_slots() {
        assert_eq!(
            key("select 1 from t where a = -5 and b in ('x', 2.5) and f(3) > 0 order by 1 limit 9"),
            Some("select1fromtwherea=-?intandbin(?text,?numeric)andf(3)>?intorderby1limit9".into())
        );
        assert_eq!(
            key("insert into t values (5000000000, nextval('s')) returning a + 1"),
            Some("insertintotvalues(?bigint,nextval('s'))returninga+1".into())
        );
        assert_eq!(key("update t set a = default"), None);
    }
}
