//! Collects the results of checks. A check that fails is itself a finding, and stops no other.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use tessera_api::checks::CheckResult;
use tessera_base::say;
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;

pub const CHECK_FAILED: &str = "check.failed";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Good,
    Attention,
    Wrong,
}

/// The result of a check that `doctor` names, and shows even if it passes.
#[derive(Debug)]
pub struct Check {
    pub check: &'static str,
    pub verdict: Verdict,
    pub says: Message,
}

pub fn found(check: &'static str, verdict: Verdict, says: impl Into<Message>) -> Check {
    Check { check, verdict, says: says.into() }
}

fn kind_of(code: &str) -> &str {
    code.split_once('.').map_or(code, |(kind, _)| kind)
}

#[derive(Clone, Default)]
pub struct Report {
    passed: Vec<CheckResult>,
    /// Each with the name under which `doctor` shows it.
    pub findings: Vec<(&'static str, Finding)>,
    /// Includes the kinds without a finding, so that their metrics exist.
    kinds: BTreeSet<&'static str>,
}

impl Report {
    pub fn check<I: IntoIterator<Item = Finding>>(
        &mut self,
        name: &'static str,
        check: impl FnOnce() -> anyhow::Result<I>,
    ) {
        self.kinds.insert(kind_of(name));
        match catch_unwind(AssertUnwindSafe(|| check().map(Vec::from_iter))) {
            Ok(Ok(findings)) => self.findings.extend(findings.into_iter().map(|it| ("node", it))),
            Ok(Err(error)) => self.fail(name, &say::coded(&error)),
            Err(_) => self.fail(name, &"the check crashed".into()),
        }
    }

    /// For warnings whose messages include their remedy.
    pub fn warn<I: IntoIterator<Item: Into<Message>>>(
        &mut self,
        code: &'static str,
        check: impl FnOnce() -> anyhow::Result<I>,
    ) {
        self.check(code, || Ok(check()?.into_iter().map(move |says| Finding::warning(code, says))));
    }

    pub fn fail(&mut self, name: &str, why: &Message) {
        let finding = Finding::error(CHECK_FAILED, message!("the result of the check {name} is unknown ({why})"));
        self.findings.push(("node", finding.remedy("check the disks and shares that it reads, and the node's log")));
    }

    pub fn add(&mut self, checks: impl IntoIterator<Item = Check>) {
        for Check { check, verdict, says } in checks {
            let code = match check {
                "room" => "disk",
                "index keys" => "index_keys",
                name => name,
            };
            self.kinds.insert(code);
            match verdict {
                Verdict::Good => self.passed.push(CheckResult::passed(check, says)),
                Verdict::Attention => self.findings.push((check, Finding::warning(code, says))),
                Verdict::Wrong => self.findings.push((check, Finding::error(code, says))),
            }
        }
    }

    pub fn merge(&mut self, other: Self) {
        self.passed.extend(other.passed);
        self.findings.extend(other.findings);
        self.kinds.extend(other.kinds);
    }

    pub fn counts_by_kind(&self) -> BTreeMap<&'static str, usize> {
        let mut counts = BTreeMap::from_iter(self.kinds.iter().map(|kind| (*kind, 0)));
        self.findings.iter().for_each(|(_, it)| *counts.entry(kind_of(it.code)).or_default() += 1);
        counts
    }

    /// The findings come last, where a terminal still shows them.
    pub fn into_results(self) -> Vec<CheckResult> {
        let found = self.findings.into_iter().map(|(check, it)| CheckResult::found(check, it));
        self.passed.into_iter().chain(found).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failing_check_is_a_finding_and_stops_no_other() {
        let mut all = Report::default();
        all.warn::<Option<&str>>("a", || anyhow::bail!("unreadable"));
        all.warn::<Option<&str>>("b", || panic!("a bug"));
        all.warn("c.detail", || Ok(Some("late")));
        assert_eq!(Vec::from_iter(all.counts_by_kind()), [("a", 0), ("b", 0), ("c", 1), ("check", 2)]);
    }
}
