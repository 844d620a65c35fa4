//! Something with an end date that an operator must renew, and when it becomes a finding.

use tessera_consensus::{SiteId, UnixMillis};

use crate::finding::Finding;
use crate::text::Message;
use crate::{DAY_MS, message};

const NOTICE_MS: u64 = 60 * DAY_MS;

#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[non_exhaustive]
pub enum Kind {
    Contract,
    Token,
    Certificate,
    RevocationList,
    Accreditation,
    Roster,
    Allowance,
    Research,
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Expiry {
    pub kind: Kind,
    pub id: String,
    pub site: Option<SiteId>,
    pub began: UnixMillis,
    /// The last valid moment.
    pub ends: UnixMillis,
    pub what: Message,
    pub consequence: Message,
    pub remedy: Message,
}

impl Expiry {
    pub fn new(kind: Kind, id: String, ends: UnixMillis, [what, consequence, remedy]: [Message; 3]) -> Self {
        Self { kind, id, site: None, began: UnixMillis(0), ends, what, consequence, remedy }
    }

    pub fn since(self, began: UnixMillis) -> Self {
        Self { began, ..self }
    }

    pub fn at(self, site: &SiteId) -> Self {
        Self { site: Some(site.clone()), ..self }
    }

    pub fn has_expired(&self, now: UnixMillis) -> bool {
        self.ends < now
    }

    /// Whether it is time to renew it. What is short-lived is due only in the last part of its life.
    pub fn is_due(&self, now: UnixMillis) -> bool {
        let life_ms = self.ends.0.saturating_sub(self.began.0);
        let notice_ms = match self.kind {
            Kind::RevocationList => 0,
            // An ACME client renews by itself when a third is left.
            Kind::Certificate => life_ms / 4,
            _ => life_ms / 3,
        };
        self.ends < now.plus_ms(notice_ms.min(NOTICE_MS))
    }

    /// `date` is the end, as people read it.
    pub fn finding(&self, now: UnixMillis, date: &str) -> Option<Finding> {
        let (expiring, expired) = match self.kind {
            Kind::Contract => ("contract.expiring", "contract.expired"),
            Kind::Token => ("token.expiring", "token.expired"),
            Kind::Certificate => ("certificate.expiring", "certificate.expired"),
            Kind::Accreditation => ("accreditation.expiring", "accreditation.expired"),
            Kind::Roster => ("roster.expiring", "roster.expired"),
            Kind::Allowance => ("allowance.expiring", "allowance.expired"),
            Kind::Research => ("research.expiring", "research.expired"),
            // The worker that refreshes the lists reports them.
            Kind::RevocationList => return None,
        };
        let (what, explained) = (&self.what, |says: Message| Message::join([&says, &self.consequence], "; "));
        let finding = match () {
            () if self.has_expired(now) => Finding::error(expired, explained(message!("{what} expired at {date}"))),
            () if self.is_due(now) => Finding::warning(expiring, explained(message!("{what} will expire at {date}"))),
            () => return None,
        };
        Some(Finding { site: self.site.clone(), ..finding.remedy(self.remedy.clone()) })
    }
}
