//! Splits a document into sections, and each section into prose and interactive blocks.
//!
//! The parser recognizes only the title, `##` headings, cues and code fences. A `lab` fence holds
//! the section's scenario, and `meta`, `diagram`, `predict`, `switch` and `task` fences hold TOML.
//! Everything else stays Markdown, for the caller to render.

use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::cue::{Cue, View};
use crate::diagram::Diagram;
use crate::{Task, figure};

/// One parsed Markdown file of the course, such as a lesson or the glossary.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// The document's `#` title and everything before the first `##` heading.
    pub intro: Section,
    /// One section per `##` heading.
    pub sections: Vec<Section>,
}

/// A heading and the content below it, such as one step of a lesson.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Section {
    pub title: String,
    pub meta: Meta,
    /// The run that the section shows and takes its figures from.
    pub scenario: Option<String>,
    pub diagram: Option<Diagram>,
    pub blocks: Vec<Block>,
}

/// The contents of a section's `meta` fence. Which fields apply depends on the kind of document.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Meta {
    /// The IDs of prerequisite lessons.
    pub requires: Vec<String>,
    /// The numbers of the syllabus items covered.
    pub items: Vec<u32>,
    /// A lesson's source file, or a claim's citation.
    pub source: Option<String>,
    /// The seniority of an interview question.
    pub level: Option<String>,
    /// The verdict on a claim.
    pub verdict: Option<String>,
    /// The picture that the section shows, until a cue changes it.
    pub view: Option<View>,
    /// The heading of the step whose picture a recap shows first.
    pub key_step: Option<String>,
    /// Other spellings of a glossary term, or the former headings or paths of a step.
    pub aliases: Vec<String>,
    /// Glossary terms that this document uses in their everyday sense.
    pub plain_words: Vec<String>,
}

/// One part of a section's content, either text or something that the learner interacts with.
#[derive(Clone, Debug, PartialEq)]
pub enum Block {
    /// Markdown with `{{metric}}` figures.
    Prose(String),
    /// Later blocks stay hidden, and the run waits, until the learner has chosen.
    Prediction(Prediction),
    Switch(Switch),
    Task(Box<Task>),
    /// Begins a beat, to which the blocks up to the next cue belong.
    Cue(Cue),
}

/// One moment of a narrated run, with the text and the questions that the reader sees there.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Beat<'s> {
    pub cue: &'s Cue,
    pub blocks: &'s [Block],
}

impl<'s> Beat<'s> {
    #[must_use]
    pub fn text(self) -> String {
        Vec::from_iter(prose_of(self.blocks)).join("\n\n")
    }

    pub fn predictions(self) -> impl Iterator<Item = &'s Prediction> {
        predictions_of(self.blocks)
    }

    /// The metrics that the beat quotes or shows on a meter.
    pub(crate) fn metrics(self) -> Vec<String> {
        let mut metrics = figure::names(&self.text());
        metrics.extend(self.cue.meters.iter().map(|meter| meter.metric.clone()));
        metrics
    }
}

fn prose_of(blocks: &[Block]) -> impl Iterator<Item = &str> {
    blocks.iter().filter_map(|block| match block {
        Block::Prose(text) => Some(text.as_str()),
        _ => None,
    })
}

fn predictions_of(blocks: &[Block]) -> impl Iterator<Item = &Prediction> {
    blocks.iter().filter_map(|block| match block {
        Block::Prediction(prediction) => Some(prediction),
        _ => None,
    })
}

/// A multiple-choice question about a run, which the learner answers before seeing the run.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Prediction {
    pub question: String,
    pub choices: Vec<Choice>,
}

/// One possible answer to a `Prediction`.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Choice {
    pub text: String,
    /// Marks the correct choice, with the expectation that proves it.
    pub expect: Option<String>,
    /// Explains why the choice is wrong.
    pub why: Option<String>,
}

/// A toggle with which the learner introduces a mistake into a scenario. The scenario's
/// expectations hold while the switch is off, and at least one fails while it is on.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Switch {
    pub label: String,
    scenario: String,
    /// The text that replaces `${mistake}` in the correct scenario.
    off: String,
    /// The text that replaces `${mistake}` to introduce the mistake.
    on: String,
}

impl Switch {
    /// The scenario with the mistake if `is_on`, and the correct one otherwise.
    #[must_use]
    pub fn scenario(&self, is_on: bool) -> String {
        self.scenario.replace("${mistake}", if is_on { &self.on } else { &self.off })
    }
}

/// Looks up the text of a ready-made scenario by name, for fences of the form `lab NAME`.
type Gallery<'a> = &'a dyn Fn(&str) -> Option<String>;

impl Document {
    /// Parses a document, which must begin with a `#` title. An error names the line on which the
    /// invalid block starts.
    pub fn parse(markdown: &str, gallery: Gallery<'_>) -> Result<Self, String> {
        let mut lines = markdown.lines().zip(1_u32..);
        let title = lines.next().and_then(|(line, _)| line.strip_prefix("# "));
        let mut document = Self {
            intro: Section::new(title.ok_or("line 1: expected `# ` and a title")?),
            sections: Vec::new(),
        };
        while let Some((line, number)) = lines.next() {
            let section = document.sections.last_mut().unwrap_or(&mut document.intro);
            if let Some(title) = line.strip_prefix("## ") {
                document.sections.push(Section::new(title));
            } else if let Some(info) = line.strip_prefix("```") {
                fence_body(lines.by_ref().map(|(line, _)| line))
                    .and_then(|body| section.add_fence(info.trim(), &body, gallery))
                    .map_err(|error| format!("line {number}: {error}"))?;
            } else if let Some(text) = line.strip_prefix("@ ") {
                let cue =
                    Cue::parse(text.trim()).map_err(|error| format!("line {number}: {error}"))?;
                section.blocks.push(Block::Cue(cue));
            } else {
                section.add_prose(line);
            }
        }
        Ok(document)
    }
}

/// Consumes the lines up to and including the closing fence, and returns the text before it.
fn fence_body<'a>(lines: impl Iterator<Item = &'a str>) -> Result<String, String> {
    let mut body = String::new();
    for line in lines {
        if line.trim_end() == "```" {
            return Ok(body);
        }
        body.extend([line, "\n"]);
    }
    Err("the code fence is not closed".into())
}

fn from_toml<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    toml::from_str(text).map_err(|error| error.to_string())
}

impl Section {
    fn new(title: &str) -> Self {
        Self { title: title.trim().into(), ..Self::default() }
    }

    fn add_prose(&mut self, line: &str) {
        match self.blocks.last_mut() {
            Some(Block::Prose(text)) => text.extend(["\n", line]),
            _ if line.trim().is_empty() => {}
            _ => self.blocks.push(Block::Prose(line.into())),
        }
    }

    /// Interprets a code fence according to `info`, the text after its opening backticks. A fence
    /// of any other kind is an ordinary code sample and stays in the prose.
    fn add_fence(&mut self, info: &str, body: &str, gallery: Gallery<'_>) -> Result<(), String> {
        match info.split_once(' ').unwrap_or((info, "")) {
            ("lab", _) if self.scenario.is_some() => {
                return Err("a section has at most one scenario".into());
            }
            ("meta", _) if self.meta != Meta::default() => {
                return Err("a section has at most one `meta` fence".into());
            }
            // Only a section's first switch and first task are run and checked.
            ("switch", _) if self.switch().is_some() => {
                return Err("a section has at most one switch".into());
            }
            ("task", _) if self.task().is_some() => {
                return Err("a section has at most one task".into());
            }
            ("lab", "") => self.scenario = Some(body.into()),
            // The body of the fence extends the named scenario.
            ("lab", name) => {
                let base = gallery(name).ok_or_else(|| format!("the gallery has no `{name}`"))?;
                self.scenario = Some(base + body);
            }
            ("diagram", _) => self.diagram = Some(from_toml(body)?),
            ("meta", _) => self.meta = from_toml(body)?,
            ("predict", _) => self.blocks.push(Block::Prediction(from_toml(body)?)),
            ("switch", _) => self.blocks.push(Block::Switch(from_toml(body)?)),
            ("task", _) => {
                self.blocks.push(Block::Task(from_toml::<Task>(body)?.validated()?.into()));
            }
            _ => self.add_prose(&format!("```{info}\n{body}```")),
        }
        Ok(())
    }

    /// The Markdown of each prose block, in order.
    pub fn prose(&self) -> impl Iterator<Item = &str> {
        prose_of(&self.blocks)
    }

    pub fn predictions(&self) -> impl Iterator<Item = &Prediction> {
        predictions_of(&self.blocks)
    }

    /// The section's beats. A section that is read as one page has none.
    #[must_use]
    pub fn beats(&self) -> Vec<Beat<'_>> {
        let groups = self.blocks.chunk_by(|_, next| !matches!(next, Block::Cue(_)));
        let beats = groups.filter_map(|group| match group {
            [Block::Cue(cue), blocks @ ..] => Some(Beat { cue, blocks }),
            _ => None,
        });
        beats.collect()
    }

    /// The paths under which this section of `document` used to be linked and saved.
    #[must_use]
    pub fn former_paths(&self, document: &str) -> Vec<String> {
        let to_path = |alias: &String| {
            let is_path = alias.contains('/') && !alias.contains(' ');
            if is_path { alias.clone() } else { format!("{document}/{}", slug(alias)) }
        };
        self.meta.aliases.iter().map(to_path).collect()
    }

    #[must_use]
    pub fn task(&self) -> Option<&Task> {
        self.blocks.iter().find_map(|block| match block {
            Block::Task(task) => Some(&**task),
            _ => None,
        })
    }

    #[must_use]
    pub fn switch(&self) -> Option<&Switch> {
        self.blocks.iter().find_map(|block| match block {
            Block::Switch(switch) => Some(switch),
            _ => None,
        })
    }

    /// The scenarios that the section can run, from which the page learns which labs to load.
    #[must_use]
    pub fn scenarios(&self) -> Vec<String> {
        let mut scenarios = Vec::from_iter(self.scenario.clone());
        if let Some(switch) = self.switch() {
            scenarios.extend([false, true].map(|is_on| switch.scenario(is_on)));
        }
        scenarios.extend(self.task().into_iter().flat_map(Task::sample_scenarios));
        scenarios
    }
}

/// Converts a heading to the form that links use: "One copy" becomes `one-copy`.
#[must_use]
pub fn slug(title: &str) -> String {
    let words = title.split(|character: char| !character.is_ascii_alphanumeric());
    Vec::from_iter(words.filter(|word| !word.is_empty())).join("-").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_a_second_switch_in_a_section() {
        let switch = "```switch\nlabel = 'a'\nscenario = ''\noff = ''\non = ''\n```\n";
        let result = Document::parse(&format!("# Title\n{switch}{switch}"), &|_| None);
        assert_eq!(result, Err("line 8: a section has at most one switch".to_owned()));
    }

    #[test]
    fn rejects_a_second_meta_fence_in_a_section() {
        let meta = "```meta\nitems = [1]\n```\n";
        let result = Document::parse(&format!("# Title\n{meta}{meta}"), &|_| None);
        assert_eq!(result, Err("line 5: a section has at most one `meta` fence".to_owned()));
    }
}
