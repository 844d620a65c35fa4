//! Every governed document that people edit. [`PolicyDocument`] is released and cannot grow, so new ones are added here.

use tessera_consensus::SiteId;
use tessera_federation::wire::v2::{Scope, Subject};

use super::PolicyDocument;
use super::editor::require_visible;
use crate::ledger::{Governed, PrivacySettings};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DocumentKind {
    Released(PolicyDocument),
    PrivacySettings,
}

const PRIVACY_SUBJECT: Subject = Subject { document_type: PrivacySettings::DOCUMENT_TYPE, scope: Scope::Federation };

impl DocumentKind {
    pub fn all() -> impl Iterator<Item = Self> {
        PolicyDocument::all().map(Self::Released).chain([Self::PrivacySettings])
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|kind| kind.name() == name)
    }

    /// The document that a subject names, if the core approves it.
    pub fn needing_approval(subject: &Subject) -> Option<Self> {
        if *subject == PRIVACY_SUBJECT {
            return Some(Self::PrivacySettings);
        }
        PolicyDocument::needing_approval(subject).map(Self::Released)
    }

    pub const fn released(self) -> Option<PolicyDocument> {
        match self {
            Self::Released(document) => Some(document),
            Self::PrivacySettings => None,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Released(document) => document.name(),
            Self::PrivacySettings => "privacy-settings",
        }
    }

    pub fn is_per_site(self) -> bool {
        self.released().is_some_and(PolicyDocument::is_per_site)
    }

    /// The document of this kind that applies to a site.
    pub fn subject(self, site: &SiteId) -> Subject {
        match self {
            Self::Released(document) => document.subject(site),
            Self::PrivacySettings => PRIVACY_SUBJECT,
        }
    }

    /// An error is a text for the author.
    pub fn validate(self, text: &str) -> Result<(), String> {
        match self {
            Self::Released(document) => document.validate(text),
            Self::PrivacySettings => require_visible(text).and_then(|()| PrivacySettings::parse(text).map(drop)),
        }
    }
}
