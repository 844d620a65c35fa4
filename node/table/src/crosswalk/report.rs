//! Collects the totals and the findings of all parts, and words them in line order.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::cause::Cause;
use super::wire::{CrosswalkDone, MAY_BE_REAL};

/// Lines that are printed for one kind of warning; the rest are counted.
const SAME_WARNINGS_MAX: usize = 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    Refused,
    Contradicted,
    Warning,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    pub line: u64,
    class: Class,
    pub cause: Arc<Cause>,
}

#[derive(Default)]
pub struct Report {
    /// The counts. Its lists stay empty.
    pub totals: CrosswalkDone,
    findings: Vec<Finding>,
    /// Each cause once, since a million rows can share one.
    causes: BTreeSet<Arc<Cause>>,
}

impl Clone for Report {
    fn clone(&self) -> Self {
        Self { totals: self.counts(), findings: self.findings.clone(), causes: self.causes.clone() }
    }
}

impl Report {
    /// Records a row that is not sent to the node.
    pub fn refuse(&mut self, line: u64, cause: Cause) {
        self.totals.rows += 1;
        self.record(line, Class::Refused, cause);
    }

    /// Adds an answer from the control socket, which carries no codes.
    pub fn add(&mut self, mut done: CrosswalkDone) {
        for (class, list) in lists(&mut done) {
            list.drain(..).for_each(|(line, text)| self.record(line, class, Cause::new("", text)));
        }
        self.totals.add(&done);
    }

    pub fn record(&mut self, line: u64, class: Class, cause: Cause) {
        let cause = self.causes.get(&cause).cloned().unwrap_or_else(|| cause.into());
        self.causes.insert(cause.clone());
        self.findings.push(Finding { line, class, cause });
    }

    pub fn of(&self, class: Class) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(move |finding| finding.class == class)
    }

    /// The number of rows that were refused or contradicted.
    pub fn faults(&self) -> usize {
        self.findings.len() - self.of(Class::Warning).count()
    }

    /// The number of rows that were refused, here or by the node, because a spreadsheet changed their digits.
    pub fn damaged_by_excel(&self) -> usize {
        self.of(Class::Refused)
            .filter(|finding| finding.cause.text.contains("Excel") && !finding.cause.text.contains(MAY_BE_REAL))
            .count()
    }

    fn counts(&self) -> CrosswalkDone {
        let mut counts = CrosswalkDone::default();
        counts.add(&self.totals);
        counts
    }

    pub fn to_wire(&self) -> CrosswalkDone {
        let mut done = self.counts();
        for (class, list) in lists(&mut done) {
            list.extend(self.of(class).map(|finding| (finding.line, finding.cause.to_string())));
            list.sort_by_key(|(line, _)| *line);
        }
        done
    }

    /// Brings the findings into line order.
    pub fn sort(&mut self) {
        self.findings.sort_unstable();
    }

    pub fn write_findings(&mut self, mut write: impl FnMut(String)) {
        self.sort();
        let mut warnings = BTreeMap::<String, (usize, &Finding)>::new();
        for finding @ Finding { line, class, cause } in &self.findings {
            match class {
                Class::Refused => write(format!("line {line}: {cause}")),
                Class::Contradicted => write(format!("line {line}: not linked: {cause}")),
                Class::Warning => {
                    let (count, last) = warnings.entry(without_numbers(&cause.text)).or_insert((0, finding));
                    (*count, *last) = (*count + 1, finding);
                    if *count <= SAME_WARNINGS_MAX {
                        write(format!("line {line}: warning: {cause}"));
                    }
                }
            }
        }
        for (count, Finding { line, cause, .. }) in warnings.values().filter(|(count, _)| *count > SAME_WARNINGS_MAX) {
            let more = count - SAME_WARNINGS_MAX;
            write(format!("{more} more lines up to line {line} have a warning like this (--json lists all): {cause}"));
        }
    }

    pub fn summary(&self, remove: bool, is_dry_run: bool) -> String {
        let CrosswalkDone { rows, new, linked_patients, without_studies, removed, .. } = self.totals;
        let [refused, contradicted, warnings] =
            [Class::Refused, Class::Contradicted, Class::Warning].map(|class| self.of(class).count());
        let note = if is_dry_run { " (dry run: nothing was changed)" } else { "" };
        match remove {
            true => format!("{rows} rows, {removed} removed, {refused} not removed{note}"),
            false => format!(
                "{rows} rows, {new} new, {linked_patients} patients linked, {refused} rejected, {contradicted} \
                 contradicted, {warnings} warnings, {without_studies} without studies{note}"
            ),
        }
    }
}

fn lists(done: &mut CrosswalkDone) -> [(Class, &mut Vec<(u64, String)>); 3] {
    [
        (Class::Refused, &mut done.refused),
        (Class::Contradicted, &mut done.contradicted),
        (Class::Warning, &mut done.doubtful),
    ]
}

/// A warning without the patient IDs that it names.
fn without_numbers(cause: &str) -> String {
    cause.split(' ').filter(|word| !word.bytes().any(|byte| byte.is_ascii_digit())).collect()
}
