//! Detects that a federation has handled all that is due.
//!
//! Nodes give each other work through the ledger and through messages, whose sender is busy until they are answered. So
//! nothing is left once every node was idle in one survey, and the next shows that none has received anything since.
//! Image transfers, backups and work that waits for a time or a retry are not awaited.

use std::time::Duration;

use serde_json::Value;

use crate::node::{Node, WORK_DEADLINE, warns};
use crate::socket;
use crate::wait::{let_pass, poll};

/// Releases up to 0.4 cannot say whether they are idle, so they get this long between two surveys.
const RELEASED_REST: Duration = Duration::from_millis(250);

/// What one node said in a survey.
#[derive(Debug)]
struct Report {
    status: Value,
    /// `None` from a released program.
    workers: Option<Value>,
}

impl Report {
    fn of(node: &Node) -> Option<Self> {
        let idle_response = socket::post(&node.directory, "/internal/idle", &Value::Null)?;
        Self::parse(&idle_response, node.poll_status()?)
    }

    /// `None` if the query failed: a node that is still starting may have busy workers.
    fn parse(idle_response: &str, status: Value) -> Option<Self> {
        if socket::is_not_found(idle_response) {
            return Some(Self { status, workers: None });
        }
        let workers = socket::result_in(idle_response)?;
        Some(Self { status, workers: Some(workers) })
    }

    fn is_idle_at(&self, ledger_size: &Value) -> bool {
        let status = &self.status;
        let has_submitted = status["receiving"] == 0 && status["outbox_pending"] == 0;
        let has_caught_up = status["ledger_size"] == *ledger_size && !warns(status, "not caught up");
        let is_certified = !status["certified_at"].is_null() && status["certified_size"] == *ledger_size;
        let are_idle = |workers: &Value| workers["busy"][0].is_null() && workers["certified_size"] == *ledger_size;
        has_submitted && has_caught_up && is_certified && self.workers.as_ref().is_none_or(are_idle)
    }

    fn has_same_inputs(&self, earlier: &Self) -> bool {
        self.status["ledger_size"] == earlier.status["ledger_size"] && self.workers == earlier.workers
    }
}

fn are_idle(survey: &[Report]) -> bool {
    survey.iter().all(|report| report.is_idle_at(&survey[0].status["ledger_size"]))
}

fn is_settled(earlier: &[Report], later: &[Report]) -> bool {
    let is_unchanged = later.iter().zip(earlier).all(|(report, earlier)| report.has_same_inputs(earlier));
    earlier.len() == later.len() && is_unchanged && are_idle(earlier) && are_idle(later)
}

/// Returns the status of each running node.
#[track_caller]
pub(crate) fn settle(nodes: &[Node]) -> Vec<Value> {
    let survey = || nodes.iter().filter(|node| node.is_running()).map(Report::of).collect::<Option<Vec<_>>>();
    let mut last = None;
    let settled = poll(WORK_DEADLINE, || {
        last = survey();
        let earlier = last.as_deref().filter(|reports| are_idle(reports))?;
        if earlier.iter().any(|report| report.workers.is_none()) {
            let_pass(RELEASED_REST);
        }
        survey().filter(|later| is_settled(earlier, later))
    });
    match (settled, last) {
        (Some(reports), _) => reports.into_iter().map(|report| report.status).collect(),
        (None, Some(reports)) => panic!("the federation did not settle: {reports:#?}"),
        (None, None) => panic!("the federation did not settle: a running node gives no status"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn report(size: u64, announced: u64, messages: u64, busy: &[&str]) -> Report {
        let status = json!({
            "receiving": 0, "outbox_pending": 0, "warnings": [],
            "ledger_size": size, "certified_size": size, "certified_at": 1,
        });
        Report { status, workers: Some(json!({"busy": busy, "certified_size": announced, "messages": messages})) }
    }

    #[test]
    fn only_two_idle_surveys_without_news_between_them_settle() {
        for (what, earlier, later, expected) in [
            ("idle", report(5, 5, 1, &[]), report(5, 5, 1, &[]), true),
            ("a busy worker", report(5, 5, 1, &["recall"]), report(5, 5, 1, &["recall"]), false),
            ("a message", report(5, 5, 1, &[]), report(5, 5, 2, &[]), false),
            ("an entry", report(5, 5, 1, &[]), report(6, 6, 1, &[]), false),
            ("an entry that no worker has seen", report(5, 4, 1, &[]), report(5, 4, 1, &[]), false),
        ] {
            assert_eq!(is_settled(&[earlier], &[later]), expected, "{what}");
        }
    }

    #[test]
    fn only_a_node_without_the_idle_query_counts_as_released() {
        for (response, expected) in [
            ("HTTP/1.0 200 OK\r\n\r\n{\"done\":{\"busy\":[]}}", Some(Some(json!({"busy": []})))),
            ("HTTP/1.0 404 Not Found\r\n\r\n", Some(None)),
            ("HTTP/1.0 500 Internal Server Error\r\n\r\n", None),
            ("HTTP/1.0 200 OK\r\n\r\n{\"done\":{\"bu", None),
            ("", None),
        ] {
            let workers = Report::parse(response, Value::Null).map(|report| report.workers);
            assert_eq!(workers, expected, "{response}");
        }
    }
}
