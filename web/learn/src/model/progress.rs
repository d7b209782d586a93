//! A learner's progress through the course, and the rules for merging two copies of it.
//!
//! Steps are identified by their paths, so progress survives when sections are added or reordered.
//! The crate's `store` module saves the value in the browser.
//!
//! For example, merging a copy in which step A is done with one in which B is done marks both as
//! done. If both have an answer to one task, the copy that receives the merge keeps its own.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use shardlab_course::Answer;

use super::library::{Library, Step};

/// Everything that is saved about a learner. Its JSON is also the format of an exported file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The steps that were read in full, or whose task was passed.
    pub(crate) done: BTreeSet<String>,
    /// The latest settings of each task.
    #[serde(default)]
    pub(crate) answers: BTreeMap<String, Answer>,
    /// The path of the most recently visited step of a lesson or a challenge.
    pub(crate) last_step: Option<String>,
}

impl Progress {
    pub(crate) fn decode(json: &str) -> Option<Self> {
        serde_json::from_str(json).ok()
    }

    pub(crate) fn encode(&self) -> String {
        serde_json::to_string(self).expect("all keys are strings")
    }

    /// Adds the finished steps and answers of `other`. Where both have an answer to the same task,
    /// or a last step, the one in `self` is kept.
    pub(crate) fn merge(&mut self, other: Self) {
        self.done.extend(other.done);
        for (path, answer) in other.answers {
            self.answers.entry(path).or_insert(answer);
        }
        self.last_step = self.last_step.take().or(other.last_step);
    }

    /// Applies the changes that turned `old` into `new`, and keeps everything else.
    pub(crate) fn adopt_changes(&mut self, old: &Self, new: &Self) {
        self.done.extend(new.done.iter().cloned());
        for (path, answer) in &new.answers {
            if old.answers.get(path) != Some(answer) {
                self.answers.insert(path.clone(), answer.clone());
            }
        }
        if new.last_step.is_some() && new.last_step != old.last_step {
            self.last_step.clone_from(&new.last_step);
        }
    }

    pub(crate) fn is_done(&self, step: Step) -> bool {
        self.done.contains(&step.path())
    }

    /// A lesson is complete when its last step, the task, is done.
    pub(crate) fn is_complete(&self, library: &'static Library, id: &str) -> bool {
        let last_step = library.step(id).and_then(|first| first.siblings().last());
        last_step.is_some_and(|step| self.is_done(step))
    }

    /// The last step visited or, if its lesson is complete, the next lesson that is not.
    pub(crate) fn resume_at(&self, library: &'static Library) -> Option<Step> {
        let last = self.last_step.as_ref().and_then(|path| library.step(path));
        let mut lessons = library.lessons();
        let position = last.and_then(|last| lessons.iter().position(|id| id == last.id));
        // The search starts at the current lesson and wraps around to the earlier ones.
        lessons.rotate_left(position.unwrap_or(0));
        let starts = lessons.iter().filter_map(|id| library.step(id));
        last.into_iter().chain(starts).find(|step| !self.is_complete(library, step.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn finished(path: &str) -> Progress {
        Progress { done: [path.into()].into(), last_step: Some(path.into()), ..Progress::default() }
    }

    #[test]
    fn rejects_truncated_and_unrelated_files() {
        let json = finished("a").encode();
        assert_eq!(Progress::decode(&json), Some(finished("a")));
        let truncated = (0..json.len()).map(|length| &json[..length]);
        for text in truncated.chain(["{}", "null", r#"{"done":3}"#]) {
            assert_eq!(Progress::decode(text), None, "{text}");
        }
    }

    #[test]
    fn merging_loses_no_step() {
        let mut progress = finished("a");
        progress.merge(finished("b"));
        assert_eq!((progress.done.len(), progress.last_step.as_deref()), (2, Some("a")));
    }

    #[test]
    fn a_stale_copy_adopts_newer_answers_and_keeps_its_unsaved_ones() {
        let answered = |step: &str, first: &str, second: &str| {
            let answer = |setting: &str| Answer::from([("nodes".to_owned(), setting.to_owned())]);
            let answers = [("x".to_owned(), answer(first)), ("y".to_owned(), answer(second))];
            Progress { answers: answers.into(), ..finished(step) }
        };
        let mut progress = answered("a", "old", "unsaved");
        progress.adopt_changes(&answered("a", "old", "old"), &answered("b", "newer", "old"));
        assert_eq!(progress.answers, answered("b", "newer", "unsaved").answers);
        assert_eq!((progress.done.len(), progress.last_step.as_deref()), (2, Some("b")));
    }

    #[test]
    fn resumes_past_complete_invalid_and_removed_lessons() {
        let lesson = "# L\n## One\n## Two\n## Task";
        let index = "# I\n## Track\n- a\n- b\n- c";
        let files =
            [("index", index), ("lessons/a", lesson), ("lessons/b", ""), ("lessons/c", lesson)];
        let files = files.map(|(id, text)| (id.to_owned(), text.to_owned()));
        let library: &Library = Box::leak(Box::new(Library::parse(files.into(), &|_| None)));
        let resume = |path| finished(path).resume_at(library).unwrap().path();
        assert_eq!(resume("lessons/a/two"), "lessons/a/two");
        assert_eq!(resume("lessons/a/task"), "lessons/c/one");
        assert_eq!(resume("lessons/removed/one"), "lessons/a/one");
    }
}
