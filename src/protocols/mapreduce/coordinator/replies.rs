//! The end of a job. Its submitter gets a reply even if the coordinator crashes around a write.
use super::*;

/// The kind of the call that submits a job.
const SUBMIT: &str = "submit";

impl Coordinator {
    /// Persists the end of a job, so that it is not restarted after a crash, and replies to its submitter.
    pub(super) fn end_job(&mut self, cx: &mut Cx<'_, Node>, number: u32, mut job_state: JobState) {
        job_state.has_ended = true;
        self.record_end(number, &job_state);
        let (op, reply, mut saved) = (job_state.op, reply_to(&job_state), self.checkpoint(cx));
        saved.jobs.insert(number, job_state);
        cx.write(Write::Save(Some(Arc::new(saved))));
        cx.write(Write::Open(number, None));
        cx.reply(op, reply);
    }

    fn record_end(&mut self, number: u32, job_state: &JobState) {
        self.state.over.insert(number, job_state.failed.is_none().then(|| job_state.job.clone()));
    }

    /// Returns the data to save: the state if checkpoints are enabled, and the ended jobs whose replies have not
    /// left yet.
    pub(super) fn checkpoint(&self, cx: &mut Cx<'_, Node>) -> Saved {
        let mut saved = if self.config.checkpoint.is_some() { self.state.clone() } else { Saved::default() };
        let previous = cx.disk().saved.clone().unwrap_or_default();
        let mut waiting = None;
        for (number, job_state) in previous.jobs.iter().filter(|(_, job_state)| job_state.has_ended) {
            if waiting.get_or_insert_with(|| cx.unanswered_calls(SUBMIT)).contains(&job_state.op) {
                saved.jobs.insert(*number, job_state.clone());
            }
        }
        saved
    }

    /// After a restart, serves the submitters whose reply or whose submission the crash has lost.
    pub(super) fn serve_submitters(&mut self, cx: &mut Cx<'_, Node>) {
        let (waiting, saved) = (cx.unanswered_calls(SUBMIT), cx.disk().saved.clone().unwrap_or_default());
        for (number, job_state) in saved.jobs.iter().filter(|(_, job_state)| job_state.has_ended) {
            self.state.jobs.remove(number);
            self.record_end(*number, job_state);
            if cx.disk().open.contains_key(number) {
                cx.write(Write::Open(*number, None));
            }
            if waiting.contains(&job_state.op) {
                cx.serving([job_state.op], "interrupted").reply(job_state.op, reply_to(job_state));
            }
        }
        for op in waiting {
            let number = op.0 as u32;
            if self.state.over.contains_key(&number) || cx.disk().open.contains_key(&number) {
                continue;
            }
            if self.config.checkpoint.is_some() {
                cx.repeat_call(op);
            } else {
                self.state.over.insert(number, None);
                cx.serving([op], "interrupted")
                    .reply(op, Reply::Failed { reason: Failure::Forgotten, summary: None });
            }
        }
    }
}

/// Returns the reply for a job that has ended.
fn reply_to(job_state: &JobState) -> Reply {
    let summary = Arc::new(job_state.summary());
    match job_state.failed {
        None => Reply::Finished(summary),
        Some(reason @ Failure::Forgotten) => Reply::Failed { reason, summary: None },
        Some(reason) => Reply::Failed { reason, summary: Some(summary) },
    }
}
