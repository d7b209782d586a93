//! The options of sequences and identity columns.

use crate::ast::Ident;
use crate::lexer::TokenKind;
use crate::schema::{DefineSequence, SequenceOptions};
use crate::{Parser, SequenceFunction, TypeName};
use shardlab_sql_value::{SqlError, SqlResult, SqlState, Type};

impl Parser<'_> {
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

    /// Returns false if no option is next.
    pub(crate) fn parse_sequence_option(
        &mut self,
        options: &mut SequenceOptions,
    ) -> SqlResult<bool> {
        let is_repeated = if self.eat_keyword("as") {
            let data_type = match self.parse_data_type()? {
                TypeName::Builtin { data_type, .. } => data_type,
                TypeName::Named { .. } => Type::Any,
            };
            options.data_type.replace(data_type).is_some()
        } else if self.eat_any_phrase(&["increment by", "increment"]) {
            options.increment.replace(self.parse_signed_integer()?).is_some()
        } else if self.eat_any_phrase(&["start with", "start"]) {
            options.start.replace(self.parse_signed_integer()?).is_some()
        } else if self.eat_keyword("cache") {
            options.cache.replace(self.parse_signed_integer()?).is_some()
        } else if let Some(has_value) =
            self.eat_choice(&[("minvalue", true), ("no minvalue", false)])
        {
            options.min.replace(self.parse_integer_if(has_value)?).is_some()
        } else if let Some(has_value) =
            self.eat_choice(&[("maxvalue", true), ("no maxvalue", false)])
        {
            options.max.replace(self.parse_integer_if(has_value)?).is_some()
        } else if self.eat_keyword("restart") {
            let has_value = self.eat_keyword("with")
                || matches!(self.peek().kind, TokenKind::Number | TokenKind::Symbol("-"));
            options.restart.replace(self.parse_integer_if(has_value)?).is_some()
        } else if let Some(cycle) = self.eat_choice(&[("cycle", true), ("no cycle", false)]) {
            options.cycle.replace(cycle).is_some()
        } else if let Some(is_owned) =
            self.eat_choice(&[("owned by none", false), ("owned by", true)])
        {
            options
                .owner
                .replace(is_owned.then(|| self.parse_qualified_column()).transpose()?)
                .is_some()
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

    fn parse_integer_if(&mut self, is_present: bool) -> SqlResult<Option<i64>> {
        is_present.then(|| self.parse_signed_integer()).transpose()
    }

    /// Consumes the type in `nextval('name'::regclass)`. Sequences are identified by name, not OID.
    pub(crate) fn eat_sequence_regclass(&mut self) -> bool {
        let function = self.pos.checked_sub(4).and_then(|it| self.tokens.get(it));
        self.at_keyword("regclass")
            && function.is_some_and(|it| {
                SequenceFunction::from_name(&self.source_text(it.span).to_lowercase()).is_some()
            })
            && self.eat_keyword("regclass")
    }
}
