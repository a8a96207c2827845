//! A plan as text, and as a [`Report`] for `-o json` and the dashboard. That has no documents, so it shows no secret.

use serde::Serialize;

use crate::{Action, Consent, Data, Detail, Note, Plan, Step, Target, Vocabulary, application, stack};

/// The public form of a [`Plan`].
#[derive(Debug, Serialize)]
pub struct Report<'a> {
    /// In their order.
    pub steps: Vec<ReportedStep<'a>>,
    /// Dangers.
    pub warnings: Vec<String>,
    /// Other remarks.
    pub notes: Vec<String>,
}

/// The public form of a [`Step`].
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReportedStep<'a> {
    action: Action,
    /// In the words of the plan, such as `service web`.
    subject: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<skep_api::ApplicationObject>,
    #[serde(skip_serializing_if = "Option::is_none")]
    wave: Option<String>,
    restarts: &'a [String],
    data: Vec<String>,
    erases: &'a [String],
    #[serde(skip_serializing_if = "str::is_empty")]
    reason: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    awaits: Option<Consent>,
    details: &'a [Detail],
    is_minor: bool,
}

impl Plan {
    /// The plan for people.
    pub fn text(&self) -> String {
        match self.vocabulary {
            Vocabulary::Compose => stack::words::text(self),
            Vocabulary::Kubernetes => application::text::of(self),
        }
    }

    /// The plan without its documents.
    pub fn report(&self) -> Report<'_> {
        let lines = |is_warning: bool| {
            let notes = self.notes.iter().filter(|note| note.is_warning() == is_warning);
            notes
                .map(Note::to_string)
                .map(|text| text.trim().to_owned())
                .collect()
        };
        Report {
            steps: self.steps.iter().map(|step| self.reported(step)).collect(),
            warnings: lines(true),
            notes: lines(false),
        }
    }

    fn reported<'a>(&self, step: &'a Step) -> ReportedStep<'a> {
        ReportedStep {
            action: step.action,
            subject: match self.vocabulary {
                Vocabulary::Compose => stack::words::subject(step),
                Vocabulary::Kubernetes => application::text::subject(step),
            },
            object: match &step.target {
                Target::Object(id) => Some(crate::entry(id)),
                _ => None,
            },
            wave: application::text::stated_wave(step).map(|wave| wave.to_string()),
            restarts: &step.restarts,
            data: step.data.iter().map(Data::to_string).collect(),
            erases: &step.erases,
            reason: &step.reason,
            awaits: step.awaits,
            details: &step.details,
            is_minor: step.is_minor,
        }
    }
}

impl Vocabulary {
    /// The line for a step that has had the effect of this action; `None` if it needs none.
    pub fn done(self, step: &Step, action: Action) -> Option<String> {
        match self {
            Self::Compose => (!step.is_minor).then(|| stack::words::line(step, action)),
            Self::Kubernetes => application::text::done(step, action),
        }
    }
}
