//! Splits the JavaScript examples of a text into tokens, so that they can be colored.
//!
//! The editor has a real parser, but is a large download that a reader of the text should not need.
//! Examples are short, so recognizing comments, strings, numbers and keywords suffices. A regular
//! expression that contains a quote is miscolored, but only up to the end of its line.

const KEYWORDS: &str = "async await break case catch class const continue default delete do else \
    extends false finally for function if in instanceof let new null of return switch this throw \
    true try typeof undefined while yield";

/// A piece of source code. The tokens of a text concatenate to that text.
#[derive(Debug, PartialEq)]
pub(crate) struct Token<'a> {
    pub(crate) text: &'a str,
    /// The CSS class, or `None` for code that keeps the color of its surroundings.
    pub(crate) class: Option<&'static str>,
}

pub(crate) fn tokenize(code: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let (mut plain_start, mut offset) = (0, 0);
    while offset < code.len() {
        let token = first_token(&code[offset..], code[..offset].ends_with('.'));
        let end = offset + token.text.len();
        if token.class.is_some() {
            tokens.extend([Token { text: &code[plain_start..offset], class: None }, token]);
            plain_start = end;
        }
        offset = end;
    }
    tokens.push(Token { text: &code[plain_start..], class: None });
    tokens.retain(|token| !token.text.is_empty());
    tokens
}

/// `code` must not be empty. A word that `is_property`, as in `disk.delete`, is no keyword.
fn first_token(code: &str, is_property: bool) -> Token<'_> {
    let word_length = code.find(|next: char| !is_word_character(next)).unwrap_or(code.len());
    let (length, class) = match code.chars().next().unwrap_or_default() {
        '/' if code.starts_with("//") => {
            (code.find('\n').unwrap_or(code.len()), Some("token-comment"))
        }
        '/' if code.starts_with("/*") => {
            (code.find("*/").map_or(code.len(), |end| end + 2), Some("token-comment"))
        }
        quote @ ('"' | '\'' | '`') => (string_length(code, quote), Some("token-string")),
        '0'..='9' => (word_length, Some("token-number")),
        first if is_word_character(first) => {
            let is_keyword = KEYWORDS.split(' ').any(|keyword| keyword == &code[..word_length]);
            (word_length, (is_keyword && !is_property).then_some("token-keyword"))
        }
        other => (other.len_utf8(), None),
    };
    Token { text: &code[..length], class }
}

fn is_word_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '$')
}

/// The length of the string literal with which `code` begins, including its quotes.
fn string_length(code: &str, quote: char) -> usize {
    let mut characters = code.char_indices().skip(1);
    while let Some((offset, character)) = characters.next() {
        match character {
            '\\' => _ = characters.next(),
            '\n' if quote != '`' => return offset,
            _ if character == quote => return offset + 1,
            _ => {}
        }
    }
    code.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn colors_only_what_is_outside_strings_and_comments() {
        let tokens = tokenize(r#"await disk.delete("a\"// b", n1, 20); // if"#);
        let colored = tokens.iter().filter(|token| token.class.is_some()).map(|token| token.text);
        assert_eq!(Vec::from_iter(colored), ["await", r#""a\"// b""#, "20", "// if"]);
    }

    #[wasm_bindgen_test]
    fn unfinished_code_loses_no_text() {
        for code in ["", "'é", "\"\\", "/* →", "/*/", "`a\nb", "x → 'y\nz"] {
            assert_eq!(String::from_iter(tokenize(code).iter().map(|token| token.text)), code);
        }
    }
}
