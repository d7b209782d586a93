//! Fuzz input for the parsers of scenarios and of share links, which encode a scenario in a URL.

use shardlab::base::Rng;

const TOKENS: [&str; 65] = [
    "title",
    "summary",
    "tags",
    "seed",
    "end",
    "network",
    "disk",
    "ring",
    "modulo",
    "load",
    "traffic",
    "at",
    "every",
    "after",
    "when",
    "from",
    "until",
    "crash",
    "restart",
    "pause",
    "resume",
    "partition",
    "heal",
    "slow",
    "lose",
    "drop",
    "wipe",
    "join",
    "leave",
    "weight",
    "caption",
    "bug",
    "expect",
    "evidence",
    "n1",
    "n99999999999",
    "c1:",
    "a:",
    "1s",
    "-5ms",
    "0.0000001ms",
    "99999999999999999999h",
    "5%",
    "100..1",
    "5ms..15ms",
    "20MB/s",
    "zipf",
    "1.1",
    "\"user:{n}\"",
    "\"",
    "|",
    "->",
    "=",
    "<=",
    "(",
    ")",
    ",",
    ":",
    "#",
    "..",
    "\n",
    "\n  ",
    "\t",
    "ä→🦀",
    "\u{0}",
];

/// Deterministic generator of mutated examples, random tokens and random characters.
#[derive(Debug)]
pub struct TextFuzzer<'a> {
    examples: &'a [String],
    rng: Rng,
}

impl<'a> TextFuzzer<'a> {
    #[must_use]
    pub fn new(examples: &'a [String], seed: u64) -> Self {
        Self { examples, rng: Rng::derive(seed, 0) }
    }

    pub fn text(&mut self) -> String {
        match self.rng.below(8) {
            0 => self.random_chars(),
            1 | 2 => self.random_tokens(),
            _ => self.mutate_example(),
        }
    }

    pub fn mutate_chars(&mut self, valid: &str) -> String {
        let mut chars: Vec<char> = valid.chars().collect();
        for _ in 0..=self.rng.below(4) {
            let index = self.random_index(chars.len() + 1);
            match self.rng.below(4) {
                0 => chars.truncate(index),
                1 => chars.insert(index, self.random_char()),
                _ if index < chars.len() => chars[index] = self.random_char(),
                _ => chars.push(self.random_char()),
            }
        }
        chars.into_iter().collect()
    }

    pub fn random_index(&mut self, count: usize) -> usize {
        usize::try_from(self.rng.below(count.max(1) as u64)).unwrap_or_default()
    }

    fn random_char(&mut self) -> char {
        match self.rng.below(12) {
            // Any 21-bit value; invalid code points become the replacement character.
            0 => char::from_u32(self.rng.next_u64() as u32 & 0x001f_ffff).unwrap_or('\u{fffd}'),
            1 => '\n',
            2 => ' ',
            // Printable ASCII.
            _ => char::from(self.rng.between(0x20, 0x7e) as u8),
        }
    }

    fn random_chars(&mut self) -> String {
        (0..self.rng.below(120)).map(|_| self.random_char()).collect()
    }

    fn random_tokens(&mut self) -> String {
        let mut text = String::new();
        for _ in 0..self.rng.below(40) {
            let index = self.random_index(TOKENS.len());
            text.push_str(TOKENS[index]);
            if self.rng.below(5) > 0 {
                text.push(' ');
            }
        }
        text
    }

    /// Deletes, duplicates, swaps and mutates lines of a random example.
    fn mutate_example(&mut self) -> String {
        let index = self.random_index(self.examples.len());
        let Some(example) = self.examples.get(index) else { return self.random_tokens() };
        let mut lines: Vec<String> = example.lines().map(str::to_owned).collect();
        for _ in 0..=self.rng.below(5) {
            let (first, second) = (self.random_index(lines.len()), self.random_index(lines.len()));
            let Some(line) = lines.get(first).cloned() else { break };
            match self.rng.below(6) {
                0 => drop(lines.remove(first)),
                1 => lines.insert(second, line),
                2 => lines.swap(first, second),
                _ => lines[first] = self.mutate_line(&line),
            }
        }
        lines.join("\n")
    }

    fn mutate_line(&mut self, line: &str) -> String {
        if self.rng.below(3) == 0 {
            return self.mutate_chars(line);
        }
        let mut words: Vec<&str> = line.split(' ').collect();
        let (index, token) = (self.random_index(words.len()), self.random_index(TOKENS.len()));
        match self.rng.below(3) {
            0 => words.insert(index, TOKENS[token]),
            1 => drop(words.remove(index)),
            _ => words[index] = TOKENS[token],
        }
        words.join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_determined_by_the_seed() {
        let examples = ["title x\nring a: 4 nodes\nat 1s crash n3\n".to_owned()];
        let texts = |seed| {
            let mut fuzzer = TextFuzzer::new(&examples, seed);
            (0..200).map(|_| fuzzer.text()).collect::<Vec<_>>()
        };
        assert_eq!(texts(1), texts(1));
        assert_ne!(texts(1), texts(2));
    }
}
