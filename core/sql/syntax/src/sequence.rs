//! Parses the options of sequences and identity columns, such as `START WITH 10 NO CYCLE`.
//! The crate's documentation explains the parser's conventions.

use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::schema::{DefineSequence, SequenceOptions};
use crate::{Parser, SequenceFunction, TypeName};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

impl Parser<'_> {
    /// Parses the options of CREATE SEQUENCE if `is_new` is set, and otherwise of ALTER SEQUENCE.
    pub(crate) fn parse_sequence_definition(
        &mut self,
        name: Ident,
        is_new: bool,
        is_conditional: bool,
    ) -> SqlResult<DefineSequence> {
        let mut options = SequenceOptions::default();
        while self.parse_sequence_option(&mut options)? {}
        Ok(DefineSequence { name, is_new, is_temporary: false, is_conditional, options })
    }

    /// Parses one option into `options`. Returns false if no option is next.
    pub(crate) fn parse_sequence_option(
        &mut self,
        options: &mut SequenceOptions,
    ) -> SqlResult<bool> {
        // `replace` returns the previous value, which reveals an option that is given twice.
        let is_repeated = if self.eat_keyword("as") {
            let data_type = match self.parse_data_type()? {
                TypeName::Builtin { data_type, .. } => data_type,
                // No sequence can have this type, which a later stage reports.
                TypeName::Named { .. } => Type::Any,
            };
            options.data_type.replace(data_type).is_some()
        } else if self.eat_any_phrase(&["increment by", "increment"]) {
            options.increment.replace(self.parse_signed_integer()?).is_some()
        } else if self.eat_any_phrase(&["start with", "start"]) {
            options.start.replace(self.parse_signed_integer()?).is_some()
        } else if self.eat_keyword("cache") {
            options.cache.replace(self.parse_signed_integer()?).is_some()
        } else if self.eat_keyword("minvalue") {
            options.min.replace(Some(self.parse_signed_integer()?)).is_some()
        } else if self.eat_keywords(&["no", "minvalue"]) {
            options.min.replace(None).is_some()
        } else if self.eat_keyword("maxvalue") {
            options.max.replace(Some(self.parse_signed_integer()?)).is_some()
        } else if self.eat_keywords(&["no", "maxvalue"]) {
            options.max.replace(None).is_some()
        } else if self.eat_keyword("restart") {
            let has_value = self.eat_keyword("with")
                || matches!(self.peek().kind, TokenKind::Number | TokenKind::Symbol("+" | "-"));
            let value = if has_value { Some(self.parse_signed_integer()?) } else { None };
            options.restart.replace(value).is_some()
        } else if self.eat_keyword("cycle") {
            options.cycle.replace(true).is_some()
        } else if self.eat_keywords(&["no", "cycle"]) {
            options.cycle.replace(false).is_some()
        } else if self.eat_keywords(&["owned", "by", "none"]) {
            options.owner.replace(None).is_some()
        } else if self.eat_keywords(&["owned", "by"]) {
            options.owner.replace(Some(self.parse_qualified_column()?)).is_some()
        } else if self.eat_keywords(&["sequence", "name"]) {
            options.name.replace(self.parse_table_name()?).is_some()
        } else {
            return Ok(false);
        };
        if is_repeated {
            return Err(SqlError::at(
                SqlState::SyntaxError,
                self.prev_span(),
                "conflicting or redundant options",
            ));
        }
        Ok(true)
    }

    /// Consumes the type in `nextval('name'::regclass)`. Sequences are identified by name here, so
    /// the cast is dropped.
    pub(crate) fn eat_sequence_regclass(&mut self) -> bool {
        if !self.at_keyword("regclass") {
            return false;
        }
        // The function, its parenthesis, the string and `::` have been consumed.
        let function = self.pos.checked_sub(4).and_then(|position| self.tokens.get(position));
        let Some(function) = function else { return false };
        let name = self.source_text(function.span).to_lowercase();
        SequenceFunction::from_name(&name).is_some() && self.eat_keyword("regclass")
    }
}
