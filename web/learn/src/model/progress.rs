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
use shardlab_layout::unit;

use super::library::{Library, Step};
use super::work::Work;

/// Everything that is saved about a learner. Its JSON is also the format of an exported file.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The steps that were read in full, or whose task was passed.
    pub(crate) done: BTreeSet<String>,
    /// The latest answer to each task.
    #[serde(default)]
    pub(crate) answers: BTreeMap<String, Answer>,
    /// The attempts and the help that each task took.
    #[serde(default)]
    pub(crate) efforts: BTreeMap<String, Effort>,
    /// The path of the most recently visited step of a lesson or a challenge.
    pub(crate) last_step: Option<String>,
    /// The learner's work on each programming exercise, by the exercise's ID.
    #[serde(default)]
    pub(crate) programs: BTreeMap<String, Work>,
    /// The ID of the most recently opened exercise.
    pub(crate) last_exercise: Option<String>,
}

/// The attempts and the help that a learner used on a task, up to the first pass.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Effort {
    pub(crate) attempts: u32,
    pub(crate) hints: usize,
    pub(crate) saw_solution: bool,
}

/// The paths under which a step's progress may be saved, beginning with the current one.
fn saved_paths(step: Step) -> impl Iterator<Item = String> {
    [step.path()].into_iter().chain(step.former_paths())
}

fn tasks_of(step: Step) -> impl Iterator<Item = Step> {
    step.siblings().filter(|sibling| sibling.section().task().is_some())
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
        self.merge_efforts(&other.efforts);
        self.done.extend(other.done);
        for (path, answer) in other.answers {
            self.answers.entry(path).or_insert(answer);
        }
        for (id, work) in other.programs {
            self.programs.entry(id).or_default().merge(work);
        }
        self.last_step = self.last_step.take().or(other.last_step);
        self.last_exercise = self.last_exercise.take().or(other.last_exercise);
    }

    /// Applies the changes that turned `old` into `new`, and keeps everything else.
    pub(crate) fn adopt_changes(&mut self, old: &Self, new: &Self) {
        self.merge_efforts(&new.efforts);
        self.done.extend(new.done.iter().cloned());
        for (path, answer) in &new.answers {
            if old.answers.get(path) != Some(answer) {
                self.answers.insert(path.clone(), answer.clone());
            }
        }
        if new.last_step.is_some() && new.last_step != old.last_step {
            self.last_step.clone_from(&new.last_step);
        }
        for (id, work) in &new.programs {
            self.programs.entry(id.clone()).or_default().adopt_changes(old.work(id), work);
        }
        if new.last_exercise.is_some() && new.last_exercise != old.last_exercise {
            self.last_exercise.clone_from(&new.last_exercise);
        }
    }

    /// Takes the maximum of each count, so that importing a file twice changes nothing.
    fn merge_efforts(&mut self, others: &BTreeMap<String, Effort>) {
        for (path, other) in others {
            let effort = self.efforts.entry(path.clone()).or_default();
            effort.attempts = effort.attempts.max(other.attempts);
            effort.hints = effort.hints.max(other.hints);
            effort.saw_solution |= other.saw_solution;
        }
    }

    /// The work on the exercise `id`, which is empty if the learner has not begun it.
    pub(crate) fn work(&self, id: &str) -> &Work {
        static UNTOUCHED: Work = Work::NONE;
        self.programs.get(id).unwrap_or(&UNTOUCHED)
    }

    pub(crate) fn effort(&self, step: Step) -> Effort {
        saved_paths(step).find_map(|path| self.efforts.get(&path).copied()).unwrap_or_default()
    }

    /// Nothing is recorded after a pass, so comparing one's answer with the solution costs nothing.
    pub(crate) fn record_effort(&mut self, step: Step, change: impl FnOnce(&mut Effort)) {
        if !self.is_done(step) {
            let mut effort = self.effort(step);
            change(&mut effort);
            self.efforts.insert(step.path(), effort);
        }
    }

    /// The state of a task in words, such as "Solved · 2 attempts · 1 hint".
    pub(crate) fn task_summary(&self, step: Step) -> String {
        let Effort { attempts, hints, saw_solution } = self.effort(step);
        let parts = [
            self.is_done(step).then(|| "Solved".to_owned()),
            (attempts > 0).then(|| unit::quantity(attempts.into(), "attempts")),
            (hints > 0).then(|| unit::quantity(hints as u64, "hints")),
            saw_solution.then(|| "solution shown".to_owned()),
        ];
        Vec::from_iter(parts.into_iter().flatten()).join(" · ")
    }

    /// Whether the learner needed the solution of any task in the document of `step`.
    pub(crate) fn needed_solution(&self, step: Step) -> bool {
        tasks_of(step).any(|task| self.effort(task).saw_solution)
    }

    /// The saved answer to a task or, if it continues the previous task, the answer to that one.
    pub(crate) fn opening_answer(&self, step: Step) -> Answer {
        if let Some(saved) = saved_paths(step).find_map(|path| self.answers.get(&path)) {
            return saved.clone();
        }
        let continues = step.section().task().is_some_and(|task| task.continues);
        match tasks_of(step).take_while(|task| task.index < step.index).last() {
            Some(previous) if continues => self.opening_answer(previous),
            _ => Answer::new(),
        }
    }

    pub(crate) fn is_done(&self, step: Step) -> bool {
        saved_paths(step).any(|path| self.done.contains(&path))
    }

    /// A lesson is complete when its last task is passed. Without a task, its last step decides.
    pub(crate) fn is_complete(&self, library: &'static Library, id: &str) -> bool {
        let Some(first) = library.step(id) else { return false };
        let deciding_step = tasks_of(first).last().or_else(|| first.siblings().last());
        deciding_step.is_some_and(|step| self.is_done(step))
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
    use wasm_bindgen_test::wasm_bindgen_test;

    fn finished(path: &str) -> Progress {
        Progress { done: [path.into()].into(), last_step: Some(path.into()), ..Progress::default() }
    }

    #[wasm_bindgen_test]
    fn rejects_truncated_and_unrelated_files() {
        let json = finished("a").encode();
        assert_eq!(Progress::decode(&json), Some(finished("a")));
        let truncated = (0..json.len()).map(|length| &json[..length]);
        for text in truncated.chain(["{}", "null", r#"{"done":3}"#]) {
            assert_eq!(Progress::decode(text), None, "{text}");
        }
    }

    /// The step `lessons/a/task`, which was once called "Old" and is followed by a recap.
    fn task_step() -> Step {
        let lesson = "# L\n## Task\n```meta\naliases = ['Old']\n```\n```task
            kind = 'estimate'
            hints = ['']
            solution = {}
            wrong = [{}]
            explanation = ''
            controls = [{ type = 'estimate', name = 'n', label = '', value = 1, working = '1' }]
            \n```\n## Recap";
        let files = [("lessons/a".to_owned(), lesson.to_owned())];
        let library: &Library = Box::leak(Box::new(Library::parse(files.into(), &|_| None)));
        library.step("lessons/a").unwrap()
    }

    #[wasm_bindgen_test]
    fn progress_without_efforts_loads_and_follows_a_renamed_task() {
        let json =
            r#"{"done":["lessons/a/old"],"answers":{"lessons/a/old":{"n":"3"}},"last_step":null}"#;
        let (progress, step) = (Progress::decode(json).unwrap(), task_step());
        assert!(progress.is_complete(step.library, step.id));
        assert_eq!(progress.opening_answer(step)["n"], "3");
        assert!(!finished("lessons/a/recap").is_complete(step.library, step.id));
    }

    #[wasm_bindgen_test]
    fn solution_counts_only_before_the_pass_and_survives_a_merge() {
        let step = task_step();
        let (mut solved, mut helped) = (finished(&step.path()), Progress::default());
        solved.record_effort(step, |effort| effort.saw_solution = true);
        helped.record_effort(step, |effort| effort.saw_solution = true);
        assert!(!solved.needed_solution(step));
        solved.merge(helped);
        assert_eq!(solved.task_summary(step), "Solved · solution shown");
    }

    #[wasm_bindgen_test]
    fn merging_loses_no_step() {
        let mut progress = finished("a");
        progress.merge(finished("b"));
        assert_eq!((progress.done.len(), progress.last_step.as_deref()), (2, Some("a")));
    }

    #[wasm_bindgen_test]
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

    #[wasm_bindgen_test]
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
