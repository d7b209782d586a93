//! Derives the sections and controls of the form from scenario text.
//!
//! Reading needs only tokens, not a successful parse, so a scenario with errors still has a form.
//! The result is plain data for the settings form to render.

use shardlab_base::text::quantity::parse_quantity;

use crate::controls::{Control, Kind, Values};
use crate::hot_key::{self, HotKeyInput};
use crate::regions;
use crate::statement::{Statement, join, statements};

/// Scenarios are untrusted, so the form is bounded.
const MAX_SECTIONS_PER_KIND: usize = 24;

/// Identifies a section by kind and position. Unlike a byte offset, this stays valid when the
/// options of a statement are edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct SectionId {
    pub kind: Kind,
    /// Position among the statements of this kind.
    pub index: usize,
}

/// A group of controls in the form, which usually stands for one statement.
#[derive(Clone, Debug, PartialEq)]
pub struct Section {
    pub id: SectionId,
    pub title: &'static str,
    /// The statement's name, timing and subject, such as `web at 1s` for `at 1s traffic web: 20/s`.
    pub detail: String,
    /// Empty in a placeholder, which offers to add a statement that the scenario lacks.
    pub controls: Vec<ControlView>,
    /// False for the only cluster, and for a section that has no statement of its own.
    pub can_remove: bool,
}

/// A control as the form displays it, with its current value and its choices.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ControlView {
    pub label: &'static str,
    /// The current value, which is always the value of one of the choices.
    pub value: String,
    pub choices: Vec<Choice>,
    /// Whether the choices are ascending amounts.
    pub is_ordered: bool,
    /// The text field that accompanies the menu of the "Hot key" control.
    pub hot_key: Option<HotKeyInput>,
}

/// One value that the user can select in a control.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Choice {
    /// The scenario text to write. An empty value omits the option.
    pub value: String,
    pub label: String,
}

impl Choice {
    pub(crate) fn new(value: &str, label: &str) -> Self {
        Self { value: value.to_owned(), label: label.to_owned() }
    }
}

impl ControlView {
    /// Lists the choices of a control. A current value that is not among them, such as one typed by
    /// hand, is added as a further choice. `automatic` is the label of a choice that omits the
    /// option, if there is to be one.
    pub(crate) fn new(
        label: &'static str,
        values: Values,
        automatic: Option<&str>,
        value: String,
    ) -> Self {
        let mut choices = Vec::from_iter(automatic.map(|label| Choice::new("", label)));
        match values {
            Values::Amounts(amounts) => {
                choices.extend(amounts.split(' ').map(|amount| Choice::new(amount, amount)));
            }
            Values::Named(alternatives) => {
                choices
                    .extend(alternatives.iter().map(|named| Choice::new(named.text, named.label)));
            }
        }
        if choices.iter().all(|choice| choice.value != value) {
            choices.push(Choice::new(&value, if value.is_empty() { "Default" } else { &value }));
        }
        let is_ordered = matches!(values, Values::Amounts(_));
        if is_ordered {
            choices.sort_by_key(|choice| {
                let amount = parse_quantity(&choice.value).map(|quantity| quantity.millionths);
                (choice.value == "unlimited", amount)
            });
        }
        Self { label, value, choices, is_ordered, hot_key: None }
    }

    /// The value `steps` choices after the current one, or `None` beyond either end of the list.
    #[must_use]
    pub fn step(&self, steps: isize) -> Option<String> {
        let index = self.choices.iter().position(|choice| choice.value == self.value)?;
        Some(self.choices.get(index.checked_add_signed(steps)?)?.value.clone())
    }
}

/// One section per cluster, followed by the shared settings. A setting is shown if the scenario
/// declares it, or if it would have an effect on one of the clusters.
#[must_use]
pub fn sections(text: &str) -> Vec<Section> {
    let statements = statements(text);
    let (mut clusters, declared_settings): (Vec<_>, Vec<_>) = declared_sections(&statements)
        .into_iter()
        .partition(|section| section.id.kind.is_cluster());
    if let [only_cluster] = &mut clusters[..] {
        only_cluster.can_remove = false;
    }
    let has_effect =
        |setting: Kind| clusters.iter().any(|cluster| setting.applies_to(cluster.id.kind));

    let mut settings = Vec::new();
    // Regions span several statements, or none for a single region, so they always get one section.
    if has_effect(Kind::Regions) {
        let controls = vec![regions::control(&statements)];
        settings.push(Section { controls, ..placeholder(Kind::Regions) });
    }
    for kind in [Kind::Data, Kind::Traffic, Kind::Workload] {
        let is_of_kind = |section: &Section| section.id.kind == kind;
        if declared_settings.iter().any(is_of_kind) {
            settings
                .extend(declared_settings.iter().filter(|section| is_of_kind(section)).cloned());
        } else if has_effect(kind) {
            settings.push(placeholder(kind));
        }
    }
    clusters.into_iter().chain(settings).collect()
}

/// A section without a statement or controls.
fn placeholder(kind: Kind) -> Section {
    Section {
        id: SectionId { kind, index: 0 },
        title: kind.title(),
        detail: String::new(),
        controls: Vec::new(),
        can_remove: false,
    }
}

/// The sections of the statements that the scenario already has, in their written order.
fn declared_sections(statements: &[Statement<'_>]) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    for statement in statements {
        let Some(kind) = Kind::of(statement) else { continue };
        let index = sections.iter().filter(|section| section.id.kind == kind).count();
        if index < MAX_SECTIONS_PER_KIND {
            sections.push(section(SectionId { kind, index }, statement));
        }
    }
    sections
}

fn section(id: SectionId, statement: &Statement<'_>) -> Section {
    let applicable = id.kind.controls().iter().filter(|control| (control.applies)(statement));
    let view = |control: &Control| {
        let value = control.field.read(statement).unwrap_or_else(|| control.default.to_owned());
        let mut view = ControlView::new(control.label, control.values, control.automatic, value);
        if control.label == hot_key::LABEL {
            hot_key::complete(&mut view, id.kind);
        }
        view
    };
    let timing_and_subject = statement.prefix().iter().copied().filter(|token| token.raw != ":");
    Section {
        id,
        title: id.kind.title(),
        detail: join(&Vec::from_iter(statement.name().into_iter().chain(timing_and_subject))),
        controls: applicable.map(view).collect(),
        can_remove: true,
    }
}
