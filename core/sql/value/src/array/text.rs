//! Parses and prints the text format of arrays, such as `{{1,2},{3,NULL}}` or `[0:1]={a,"b c"}`.
//!
//! The parser descends recursively into the braces and appends each element to one flat list. Each
//! item reports its *shape*, the lengths of its dimensions: `[]` for an element, `[2]` for `{1,2}`
//! and `[2, 2]` for the first example. An array is rectangular if the items of every list have the
//! same shape. The elements are cast from text to their type at the end.

use super::{
    Array, Dimension, MAX_DIMENSIONS, check_element_count, subscript_error, too_many_dimensions,
};
use crate::record::member_text;
use crate::{SqlError, SqlResult, SqlState, Type, Value};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// C's `isspace`, which unlike Rust includes the vertical tab.
fn is_space(ch: char) -> bool {
    ch.is_ascii_whitespace() || ch == '\x0b'
}

struct Reader<'t> {
    /// The whole literal, for error messages.
    text: &'t str,
    rest: &'t str,
    elements: Vec<Value>,
}

impl Reader<'_> {
    fn malformed(&self) -> SqlError {
        let message = format!("malformed array literal: \"{}\"", self.text);
        SqlError::new(SqlState::InvalidTextRepresentation, message)
    }

    /// Skips white space, then `symbol` if it follows.
    fn eat(&mut self, symbol: char) -> bool {
        self.rest = self.rest.trim_start_matches(is_space);
        let Some(rest) = self.rest.strip_prefix(symbol) else { return false };
        self.rest = rest;
        true
    }

    fn expect(&mut self, symbol: char) -> SqlResult<()> {
        if self.eat(symbol) { Ok(()) } else { Err(self.malformed()) }
    }

    fn next_char(&mut self) -> SqlResult<char> {
        let ch = self.rest.chars().next().ok_or_else(|| self.malformed())?;
        self.rest = &self.rest[ch.len_utf8()..];
        Ok(ch)
    }

    /// Reads the optional prefix `[lower:upper]…=`.
    fn read_bounds(&mut self) -> SqlResult<Vec<Dimension>> {
        let mut dimensions = Vec::new();
        while self.eat('[') {
            let (bounds, rest) = self.rest.split_once(']').ok_or_else(|| self.malformed())?;
            let (lower, upper) = bounds.split_once(':').unwrap_or(("1", bounds));
            let (Ok(lower), Ok(upper)) = (lower.parse::<i32>(), upper.parse::<i32>()) else {
                return Err(self.malformed());
            };
            if upper < lower {
                return Err(subscript_error("upper bound cannot be less than lower bound"));
            }
            dimensions.push(Dimension { lower: lower.into(), upper: upper.into() });
            self.rest = rest;
        }
        if !dimensions.is_empty() {
            self.expect('=')?;
        }
        Ok(dimensions)
    }

    /// Reads a list after its opening brace, and returns its shape. The outermost has `depth` 1.
    fn read_list(&mut self, depth: usize) -> SqlResult<Vec<usize>> {
        if depth > MAX_DIMENSIONS {
            return Err(too_many_dimensions());
        }
        let mut shape = self.read_item(depth)?;
        let mut count = 1;
        while !self.eat('}') {
            self.expect(',')?;
            if self.read_item(depth)? != shape {
                return Err(self.malformed());
            }
            count += 1;
        }
        shape.insert(0, count);
        Ok(shape)
    }

    /// Reads an element or a nested list, and returns its shape.
    fn read_item(&mut self, depth: usize) -> SqlResult<Vec<usize>> {
        if self.eat('{') {
            return self.read_list(depth + 1);
        }
        let element = if self.eat('"') { self.read_quoted() } else { self.read_unquoted() }?;
        self.elements.push(element);
        check_element_count(self.elements.len())?;
        Ok(Vec::new())
    }

    fn read_quoted(&mut self) -> SqlResult<Value> {
        let mut content = String::new();
        loop {
            match self.next_char()? {
                '"' => return Ok(Value::text(&content)),
                '\\' => content.push(self.next_char()?),
                ch => content.push(ch),
            }
        }
    }

    fn read_unquoted(&mut self) -> SqlResult<Value> {
        let mut content = String::new();
        let mut last_escape_end = 0;
        while !self.rest.starts_with([',', '}']) {
            match self.next_char()? {
                '"' | '{' => return Err(self.malformed()),
                '\\' => {
                    content.push(self.next_char()?);
                    last_escape_end = content.len();
                }
                ch => content.push(ch),
            }
        }
        // Trailing white space is dropped, unless it is escaped.
        let end = content.trim_end_matches(is_space).len().max(last_escape_end);
        match &content[..end] {
            "" => Err(self.malformed()),
            // Any escape makes the word an ordinary string, as in `\NULL`.
            word if last_escape_end == 0 && word.eq_ignore_ascii_case("null") => Ok(Value::Null),
            content => Ok(Value::text(content)),
        }
    }
}

impl Array {
    pub fn parse(text: &str, element_type: Type) -> SqlResult<Self> {
        let mut reader = Reader { text, rest: text, elements: Vec::new() };
        let mut dimensions = reader.read_bounds()?;
        reader.expect('{')?;
        let shape = if reader.eat('}') {
            Vec::new()
        } else {
            reader.read_list(/* depth */ 1)?
        };
        if dimensions.is_empty() {
            dimensions = shape.iter().map(|count| Dimension::new(1, *count)).collect();
        }
        let fits_bounds = dimensions.iter().map(|dimension| dimension.count()).eq(shape);
        if !fits_bounds || !reader.rest.chars().all(is_space) {
            return Err(reader.malformed());
        }
        Self { element_type: Type::Text, dimensions, elements: reader.elements }.cast(element_type)
    }

    /// The bounds of all dimensions, such as `[1:2][0:3]`.
    pub fn bounds_text(&self) -> String {
        self.dimensions
            .iter()
            .map(|bounds| format!("[{}:{}]", bounds.lower, bounds.upper))
            .collect()
    }

    #[must_use]
    pub fn to_text(&self) -> String {
        let has_default_bounds = self.dimensions.iter().all(|dimension| dimension.lower == 1);
        let mut text = if has_default_bounds { String::new() } else { self.bounds_text() + "=" };
        self.write_list(&self.elements, &self.dimensions, &mut text);
        text
    }

    fn write_list(&self, elements: &[Value], dimensions: &[Dimension], text: &mut String) {
        let inner = dimensions.get(1..).unwrap_or_default();
        text.push('{');
        let item_len: usize = inner.iter().map(|dimension| dimension.count()).product();
        for (index, item) in elements.chunks(item_len).enumerate() {
            if index > 0 {
                text.push(',');
            }
            if inner.is_empty() {
                write_element(&item[0], self.element_type, text);
            } else {
                self.write_list(item, inner, text);
            }
        }
        text.push('}');
    }
}

fn write_element(element: &Value, data_type: Type, text: &mut String) {
    let content = member_text(element, data_type);
    let is_special = |ch| is_space(ch) || matches!(ch, '{' | '}' | ',' | '"' | '\\');
    if element.is_null() {
        *text += "NULL";
    } else if content.is_empty()
        || content.eq_ignore_ascii_case("null")
        || content.contains(is_special)
    {
        *text += &format!("\"{}\"", content.replace('\\', "\\\\").replace('"', "\\\""));
    } else {
        *text += &content;
    }
}
