//! The access rules and settings, and the editor that all governed documents share.
//!
//! - [`Policy`] loads the versions in force, and decides requests with them
//! - [`PolicyEditor`] validates, proposes and approves changes
//! - [`LookupGate`] applies the rules to signed-in users' lookups

mod backlog_allowance;
mod briefing;
mod complexity;
mod confinement;
mod directory;
mod editor;
mod groups;
mod in_force;
pub(crate) mod kinds;
mod look_limits;
mod lookup_gate;
mod regulator_scopes;
pub(crate) mod revisions;
mod settings;
pub(crate) mod trust;

use strum::{EnumIter, EnumString, FromRepr, IntoStaticStr, VariantNames};
use tessera_clinical::{accreditation, catalogue, consultation, quality, settings as recognition};
use tessera_consensus::SiteId;
use tessera_federation::wire::v2::{Scope, Subject};
use tessera_policy::{FEDERATION_DEFAULT, Level, NEUTRAL_LEVEL, Reason};

pub use editor::{Change, Draft, PolicyEditor};
pub use in_force::{InForce, Policy};
pub(crate) use kinds::DocumentKind;
pub(crate) use look_limits::{CodedGrant, LookJudge, Objection};
pub use lookup_gate::LookupGate;
pub(crate) use revisions::{Edit, Revision, Revisions};
pub use settings::AccessSettings;

use self::trust::Trust;
use crate::ledger::{Directory, Governed, Ledger, Scopes};
use crate::message;
use crate::patient_keys::LookupAllowances;
use crate::text::Message;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "policy.", serialize_all = "snake_case")]
pub enum PolicyError {
    #[error("{}", message!("access is refused, because this node cannot load the access policy in force: {_0}"))]
    Unloadable(String),
    #[error("{}", denial(.0))]
    LookupDenied(Vec<Reason>),
}

fn denial(reasons: &[Reason]) -> Message {
    if let Some(objection) = Objection::of_reasons(reasons) {
        return objection.message();
    }
    let named = |reason: &Reason| Some(message!(" ({} rule {})", reason.level?, reason.rule.as_ref()?));
    message!("the access rules do not allow this lookup{}", Message::join(reasons.iter().filter_map(named), ""))
}

/// The numbers are the documents' types in the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, EnumIter, EnumString, FromRepr, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
#[repr(u8)]
pub enum PolicyDocument {
    NationalRules = 1,
    ProvincialRules = 2,
    FederationRules = 3,
    SiteRules = 4,
    AccessSettings = 5,
    Catalogue = 6,
    Accreditation = 7,
    RecognitionSettings = 8,
    NationalQualityRules = 9,
    AllianceQualityRules = 10,
    SiteQualityRules = 11,
    ExpertRoster = 12,
    ConsultationSettings = 13,
    Hosting = 14,
    LookupAllowances = LookupAllowances::DOCUMENT_TYPE,
    SignatureTrust = 16,
    Directory = Directory::DOCUMENT_TYPE,
    RegulatorScopes = Scopes::DOCUMENT_TYPE,
}

impl PolicyDocument {
    pub fn all() -> impl Iterator<Item = Self> {
        <Self as strum::IntoEnumIterator>::iter()
    }

    /// Whether access decisions depend on it.
    pub fn governs_access(self) -> bool {
        self.level().is_some() || self == Self::AccessSettings
    }

    /// Whether each site has its own. Of these, only the roster needs approval.
    pub const fn is_per_site(self) -> bool {
        matches!(self, Self::SiteRules | Self::SiteQualityRules | Self::ExpertRoster | Self::Hosting)
    }

    pub fn name(self) -> &'static str {
        self.into()
    }

    /// The document of this type that applies to a site.
    pub fn subject(self, site: &SiteId) -> Subject {
        let scope = match self {
            Self::ExpertRoster => Scope::SiteApproved(site.clone()),
            _ if self.is_per_site() => Scope::Site(site.clone()),
            _ => Scope::Federation,
        };
        Subject { document_type: self as u8, scope }
    }

    /// The document that a subject names, if it is one of these and the core approves it.
    pub fn needing_approval(subject: &Subject) -> Option<Self> {
        Self::from_repr(subject.document_type).filter(|it| match &subject.scope {
            Scope::Federation => !it.is_per_site(),
            Scope::SiteApproved(_) => *it == Self::ExpertRoster,
            Scope::Site(_) => false,
        })
    }

    const fn level(self) -> Option<Level> {
        match self {
            Self::NationalRules => Some(Level::National),
            Self::ProvincialRules => Some(Level::Provincial),
            Self::FederationRules => Some(Level::Federation),
            Self::SiteRules => Some(Level::Site),
            _ => None,
        }
    }

    /// Whether version 0 is the wider starter catalogue. Before protocol 4, older nodes must have the same items.
    pub(crate) fn has_wider_default(self, ledger: &Ledger) -> crate::Result<bool> {
        Ok(self == Self::Catalogue && ledger.has_protocol_4()?)
    }

    /// Version 0 before protocol 4, and of most documents also afterwards.
    pub fn default_text(self) -> String {
        match self {
            Self::FederationRules => FEDERATION_DEFAULT.to_owned(),
            Self::AccessSettings => AccessSettings::default().to_text(),
            Self::NationalRules | Self::ProvincialRules | Self::SiteRules => format!("{NEUTRAL_LEVEL}\n"),
            Self::Catalogue => catalogue::STARTER.to_owned(),
            Self::Accreditation => accreditation::DEFAULT.to_owned(),
            Self::RecognitionSettings => recognition::DEFAULT_SETTINGS.to_owned(),
            Self::NationalQualityRules => quality::Level::National.default_text().to_owned(),
            Self::AllianceQualityRules => quality::Level::Alliance.default_text().to_owned(),
            Self::SiteQualityRules => quality::Level::Site.default_text().to_owned(),
            Self::ExpertRoster => consultation::roster::EMPTY.to_owned(),
            Self::ConsultationSettings => consultation::settings::DEFAULT.to_owned(),
            Self::SignatureTrust => Trust::DEFAULT.to_owned(),
            Self::Directory => Directory::default().to_text(),
            Self::RegulatorScopes => tessera_clinical::directory::scopes_to_text(&Scopes::default().listed),
            Self::Hosting => consultation::hosting::DEFAULT.to_owned(),
            Self::LookupAllowances => LookupAllowances::default().to_text(),
        }
    }
}
