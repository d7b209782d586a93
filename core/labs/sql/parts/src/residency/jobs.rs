//! Enumerates the user data in the records of schema jobs.
//!
//! A job's record travels to the controllers, and from there to any gateway that resumes or lists
//! the job. It holds the statement and any error, neither of which need ever appear in a catalog.
//! For example, `alter table people alter name type text using nullif(name, 'Kim')` takes `Kim` to
//! the controllers. The record has only a syntax tree, so this module remembers the text behind it.

use super::texts::{TextVisitor, visit_delimited, visit_statement};
use crate::SentMessage;
use alloc::collections::BTreeMap;
use alloc::rc::{Rc, Weak};
use alloc::vec::Vec;
use shardlab_sql::metadata::{
    JobProgress, JobRequest, MetadataRequest, MetadataResponse, SchemaJob, StepRequest,
};
use shardlab_sql::parse::statement::Statement;

/// The text from which a job's statement was parsed.
#[derive(Clone, Debug)]
struct JobText {
    statement: Weak<Statement>,
    text: Rc<str>,
}

/// The texts of the statements that job records hold, or may soon hold.
#[derive(Clone, Debug, Default)]
pub(super) struct JobTexts {
    latest_by_client: BTreeMap<Rc<str>, Rc<str>>,
    jobs: Vec<JobText>,
}

impl JobTexts {
    /// Visits the texts in the message's job records. Every message must pass through here.
    pub(super) fn on_sent(&mut self, message: &SentMessage<'_>, visit: TextVisitor<'_>) {
        match message {
            SentMessage::Statement { client, text } => {
                self.latest_by_client.insert(Rc::clone(client), Rc::from(*text));
            }
            SentMessage::MetadataRequests(requests) => {
                requests.iter().for_each(|request| self.on_request(request, visit));
            }
            SentMessage::MetadataReplies { replies, .. } => {
                for reply in replies {
                    match &reply.response {
                        Ok(MetadataResponse::Job(job)) => self.visit_job(job, visit),
                        Ok(MetadataResponse::Jobs(jobs)) => {
                            jobs.iter().for_each(|job| self.visit_job(job, visit));
                        }
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }

    fn on_request(&mut self, request: &MetadataRequest, visit: TextVisitor<'_>) {
        let MetadataRequest::Job(request) = request else { return };
        match request {
            JobRequest::Create(job) => {
                self.remember(job);
                self.visit_job(job, visit);
            }
            JobRequest::Step(
                _,
                StepRequest::Report(progress) | StepRequest::Checkpoint { progress, .. },
            ) => visit_error(progress, visit),
            _ => {}
        }
    }

    fn remember(&mut self, job: &SchemaJob) {
        // A statement that no record holds any more cannot be sent again.
        self.jobs.retain(|known| known.statement.strong_count() > 0);
        if self.text_of(job).is_none()
            && let Some(statement) = &job.statement
            && let Some(text) = self.latest_by_client.get(&job.client)
        {
            self.jobs.push(JobText { statement: Rc::downgrade(statement), text: Rc::clone(text) });
        }
    }

    fn text_of(&self, job: &SchemaJob) -> Option<&str> {
        let statement = Rc::downgrade(job.statement.as_ref()?);
        self.jobs.iter().find(|known| known.statement.ptr_eq(&statement)).map(|known| &*known.text)
    }

    fn visit_job(&self, job: &SchemaJob, visit: TextVisitor<'_>) {
        if let Some(text) = self.text_of(job) {
            visit_statement(text, visit);
        }
        visit_error(&job.progress, visit);
    }
}

fn visit_error(progress: &JobProgress, visit: TextVisitor<'_>) {
    if let Some(error) = &progress.error {
        visit_delimited(&error.message, visit);
    }
}
