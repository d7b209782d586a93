//! Applies DROP, RENAME and changes of type to drafts, for `Definitions`.

use crate::SchemaImporter;
use crate::draft::TableDraft;
use crate::lexer::{Token, TokenKind, tokenize};
use crate::reader::{TokenReader, split_commas};
use alloc::format;
use alloc::string::String;

fn is_named(token: &Token, name: &str) -> bool {
    matches!(token.kind, TokenKind::Word | TokenKind::QuotedIdent) && token.text == name
}

fn drop_constraint(draft: &mut TableDraft, name: &str) {
    let matches = |declared: &Option<String>, columns: &[String], suffix: &str| match declared {
        Some(declared) => declared == name,
        None if suffix == "pkey" => name == format!("{}_pkey", draft.name),
        None => name == format!("{}_{}_{suffix}", draft.name, columns.join("_")),
    };
    draft
        .unique_keys
        .retain(|it| !matches(&it.name, &it.columns, if it.primary { "pkey" } else { "key" }));
    draft.foreign_keys.retain(|it| !matches(&it.name, &it.columns, "fkey"));
    draft.checks.retain(|it| it.name.as_deref() != Some(name));
    draft.indexes.retain(|it| it.name != name);
}

fn drop_column(draft: &mut TableDraft, name: &String) {
    let mentions = |tokens: &[Token]| tokens.iter().any(|it| is_named(it, name));
    draft.columns.retain(|it| it.name != *name);
    draft.unique_keys.retain(|it| !it.columns.contains(name));
    draft.foreign_keys.retain(|it| !it.columns.contains(name));
    draft.checks.retain(|it| !mentions(&it.condition));
    draft.indexes.retain(|it| !mentions(&tokenize(&it.definition_sql)));
}

impl SchemaImporter {
    pub(crate) fn read_drop(&mut self, mut reader: TokenReader<'_>) {
        let kind = reader.eat_any(&["table", "index", "view"]);
        reader.eat(&["concurrently"]);
        reader.eat(&["if", "exists"]);
        for mut item in split_commas(reader.tokens).into_iter().map(TokenReader::new) {
            let Some(path) = item.qualified_name() else { continue };
            let table = item.eat(&["on"]).then(|| item.name()).flatten();
            match kind {
                Some("table") => self.drafts.retain(|it| it.source_name != path),
                Some("view") => self.deferred.retain(|it| it.view_name.as_ref() != Some(&path)),
                Some(_) => self
                    .drafts
                    .iter_mut()
                    .filter(|draft| table.as_ref().is_none_or(|it| *it == draft.name))
                    .for_each(|draft| draft.indexes.retain(|it| it.name != path.name)),
                None => {}
            }
        }
    }

    /// Applies an action of ALTER TABLE. Returns `None` if it is of another kind.
    pub(crate) fn migrate(
        &mut self,
        draft: &mut TableDraft,
        mut reader: TokenReader<'_>,
    ) -> Option<()> {
        if reader.eat(&["drop", "primary", "key"]) {
            draft.unique_keys.retain(|it| !it.primary);
        } else if reader.eat(&["drop"]) {
            reader.eat(&["foreign"]);
            let kind = reader.eat_any(&["column", "constraint", "key", "index", "check"]);
            reader.eat(&["if", "exists"]);
            match kind {
                None | Some("column") => drop_column(draft, &reader.name()?),
                _ => drop_constraint(draft, &reader.name()?),
            }
        } else if reader.eat(&["rename", "to"]) {
            self.rename_table(draft, &reader.qualified_name()?.name);
        } else if reader.eat(&["rename"]) {
            reader.eat(&["column"]);
            let old = reader.name().filter(|_| reader.eat(&["to"]))?;
            self.rename_column(draft, &old, &reader.name()?);
        } else {
            reader.eat_any(&["alter"])?;
            reader.eat(&["column"]);
            let name = reader.name()?;
            reader.eat(&["set", "data"]);
            reader.eat_any(&["type"])?;
            draft.columns.iter_mut().find(|it| it.name == name)?.data_type =
                self.read_type(&mut reader)?;
        }
        Some(())
    }

    fn rename_table(&mut self, draft: &mut TableDraft, new: &str) {
        let old = core::mem::replace(&mut draft.source_name.name, new.into());
        draft.name = new.into();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|it| &mut it.foreign_keys);
        keys.filter(|it| it.referenced_table.name == old)
            .for_each(|it| it.referenced_table.name = new.into());
    }

    pub(crate) fn rename_column(&mut self, draft: &mut TableDraft, old: &str, new: &str) {
        let rename = |name: &mut String| {
            if *name == old {
                *name = new.into();
            }
        };
        let rename_in = |tokens: &mut [Token]| {
            for token in tokens.iter_mut().filter(|it| is_named(it, old)) {
                (token.kind, token.text) = (TokenKind::QuotedIdent, new.into());
            }
        };
        draft.columns.iter_mut().map(|it| &mut it.name).for_each(rename);
        draft.unique_keys.iter_mut().flat_map(|it| &mut it.columns).for_each(rename);
        draft.foreign_keys.iter_mut().flat_map(|it| &mut it.columns).for_each(rename);
        draft.checks.iter_mut().for_each(|it| rename_in(&mut it.condition));
        for index in &mut draft.indexes {
            let mut tokens = tokenize(&index.definition_sql);
            rename_in(&mut tokens);
            index.definition_sql = self.translate(&tokens);
        }
        let table = draft.source_name.name.clone();
        let keys = self.drafts.iter_mut().chain([draft]).flat_map(|it| &mut it.foreign_keys);
        keys.filter(|it| it.referenced_table.name == table)
            .flat_map(|it| &mut it.referenced_columns)
            .for_each(rename);
    }
}
