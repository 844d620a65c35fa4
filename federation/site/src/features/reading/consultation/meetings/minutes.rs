//! Compares a report with the minutes, which can still change after its draft has taken them.

use tessera_clinical::consultation::report::WARNINGS_MAX;

use super::{Contribution, Meeting};
use crate::features::consultation::reports::Warning;
use crate::features::consultation::wire::Text;
use crate::features::consultation::{Case, MINUTE_MS};

type Minute = Contribution<String>;

fn sections(text: &Text) -> [&str; 3] {
    [&text.findings, &text.impression, &text.advice]
}

/// Whether the item fills its lines, at most after a name and a colon. "Do not operate" does not quote "operate".
fn quotes(text: &Text, minute: &Minute) -> bool {
    sections(text).into_iter().any(|section| {
        section.match_indices(&minute.content).any(|(at, found)| {
            let before = section[..at].trim_end_matches(' ').chars().next_back();
            let after = section[at + found.len()..].trim_start_matches(' ').chars().next();
            matches!(before, None | Some('\n' | ':' | '：')) && matches!(after, None | Some('\r' | '\n'))
        })
    })
}

impl Meeting {
    fn standing(&self) -> impl Iterator<Item = &Minute> {
        self.minutes.iter().filter(|it| !self.struck.contains_key(&it.id))
    }

    /// The items that a text lacks, and that came after the meeting or after the last item that it quotes.
    fn missing_from(&self, text: &Text) -> Vec<&Minute> {
        let last_quoted = self.minutes.iter().rposition(|it| quotes(text, it));
        let newer = last_quoted.map_or(&[][..], |at| &self.minutes[at..]);
        let is_new = |it: &Minute| self.late.contains(&it.id) || newer.iter().any(|newer| newer.id == it.id);
        self.standing().filter(|it| is_new(it) && !quotes(text, it)).collect()
    }

    /// The struck items whose words are in a text, other than as part of an item that stands.
    fn struck_in(&self, text: &Text) -> Vec<&Minute> {
        let quoted = Vec::from_iter(self.standing().filter(|it| quotes(text, it)));
        let is_left = |it: &Minute| {
            let count = |text: &str| text.matches(&it.content).count();
            sections(text).into_iter().map(count).sum::<usize>() > quoted.iter().map(|it| count(&it.content)).sum()
        };
        self.minutes.iter().filter(|it| self.struck.contains_key(&it.id) && is_left(it)).collect()
    }

    pub(crate) fn warnings(&self, text: &Text) -> Vec<Warning> {
        let missing = self.missing_from(text).into_iter().map(|Minute { by, content, .. }| Warning {
            kind: "minutes",
            message: format!("the report does not quote a later item of the minutes, by {}: {content}", by.name),
            message_zh: format!("报告未引用{}后来补充的会议纪要：{content}", by.name),
        });
        let struck = self.struck_in(text).into_iter().map(|Minute { by, content, .. }| Warning {
            kind: "minutes",
            message: format!("the report still has a struck item of the minutes, by {}: {content}", by.name),
            message_zh: format!("{}的这条会议纪要已划除，但仍在报告中：{content}", by.name),
        });
        let mut warnings = Vec::from_iter(missing.chain(struck));
        if warnings.len() > WARNINGS_MAX {
            let more = warnings.split_off(WARNINGS_MAX - 1).len();
            warnings.push(Warning {
                kind: "minutes",
                message: crate::message!(
                    "{more} further items of the minutes are missing from the report, or were struck"
                )
                .carried(),
                message_zh: format!("另有 {more} 条会议纪要未被报告引用，或已划除但仍在报告中，请逐条核对"),
            });
        }
        warnings
    }
}

impl Case {
    /// The items that the newest signed report lacks because they came too late for its signer.
    pub fn minutes_after_signing(&self) -> Vec<&Minute> {
        let Some(signed) = self.state.signed() else { return Vec::new() };
        let Some(report) = self.entries().nth(signed.position) else { return Vec::new() };
        // A report that was slow to reach the owner was signed on a node that may have lacked earlier entries too.
        let was_cut_off = report.logged.since(report.at) > MINUTE_MS;
        let later = self.entries().enumerate().filter(|(at, it)| *at > signed.position || it.logged > report.at);
        let later = Vec::from_iter(later.map(|(_, it)| it.id));
        let (meeting, text) = (&self.state.meeting, &signed.report.text);
        let unseen = if was_cut_off { meeting.missing_from(text) } else { Vec::new() };
        let is_too_late = |it: &Minute| later.contains(&it.id) || unseen.iter().any(|unseen| unseen.id == it.id);
        meeting.standing().filter(|it| is_too_late(it) && !quotes(text, it)).collect()
    }
}
