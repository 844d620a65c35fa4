//! Validates the released kinds of governed documents, and offers [`Revisions`] for them in the released types.

use std::sync::Arc;

use tessera_clinical::accreditation::Accreditation;
use tessera_clinical::catalogue::{COUNTY_STARTER, Catalogue};
use tessera_clinical::settings::Settings;
use tessera_clinical::{LineError, consultation, directory, quality};
use tessera_consensus::{Hash, SiteId};
use tessera_federation::machine::documents::Document;
use tessera_federation::wire::v2::Subject;
use tessera_policy::Level;

use super::in_force::parse_rules;
use super::trust::Trust;
use super::{AccessSettings, Edit, PolicyDocument, Revision, Revisions};
use crate::features::audit::Audit;
use crate::features::former::carried_rules;
use crate::features::governance::{DocumentError, Documents, Standing, short_id};
use crate::patient_keys::LookupAllowances;
use crate::text::Coded;
use crate::{Caller, Result, SiteConfig, SiteError, message};

/// The prohibition that every federation rule base must keep.
const NO_UNATTENDED_ACCESS: &str = "no-unattended-access";

#[derive(Clone, Debug)]
pub struct Draft {
    pub document: PolicyDocument,
    /// For a site's rules; the caller's site if absent.
    pub site: Option<SiteId>,
    pub text: String,
    pub note: String,
    /// The version that was edited; the newest if absent.
    pub replaces: Option<u32>,
}

/// A change from one text to another.
#[derive(Clone, Debug)]
pub struct Change {
    pub document: PolicyDocument,
    pub subject: Subject,
    pub replaces: u32,
    pub before: String,
    pub after: String,
    /// `None` if it was only checked.
    pub proposal: Option<(Hash, Standing)>,
}

impl Change {
    /// What an approver cannot read from the new text.
    pub fn explanation(&self) -> String {
        match self.document {
            PolicyDocument::SignatureTrust if self.before != self.after => {
                Trust::parse(&self.after).map(|it| it.describe_roots()).unwrap_or_default()
            }
            _ => String::new(),
        }
    }
}

pub struct PolicyEditor {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) documents: Arc<Documents>,
    pub(crate) audit: Arc<Audit>,
}

/// An approver must be able to see all of the text.
pub(super) fn require_visible(text: &str) -> Result<(), String> {
    let is_invisible = |c: char| c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    match text.split('\n').position(|line| line.contains(is_invisible)) {
        Some(line) => {
            Err(message!("line {}: remove the control character; save the file as plain text", line + 1).carried())
        }
        None => Ok(()),
    }
}

fn released(revision: &Revision) -> Result<Change> {
    revision.released().ok_or_else(|| SiteError::inconsistent("the document is of no released kind"))
}

impl PolicyDocument {
    /// An error is a text for the author.
    pub fn validate(self, text: &str) -> Result<(), String> {
        require_visible(text)?;
        let worded = |parsed: Result<(), LineError>| parsed.map_err(|error| error.coded().carried());
        let level = match (self, self.level()) {
            (_, Some(level)) => level,
            (Self::AccessSettings, _) => return AccessSettings::parse(text).map(drop),
            (Self::LookupAllowances, _) => return LookupAllowances::parse(text).map(drop),
            (Self::Catalogue, _) => return worded(Catalogue::parse(text).map(drop)),
            (Self::Accreditation, _) => return worded(Accreditation::parse(text).map(drop)),
            (Self::RecognitionSettings, _) => return worded(Settings::parse(text).map(drop)),
            (Self::ExpertRoster, _) => return worded(consultation::roster::Roster::parse(text).map(drop)),
            (Self::ConsultationSettings, _) => return worded(consultation::settings::Settings::parse(text).map(drop)),
            (Self::SignatureTrust, _) => return worded(Trust::parse(text).map(drop)),
            (Self::Directory, _) => return worded(directory::parse::<SiteId>(text).map(drop)),
            (Self::RegulatorScopes, _) => return worded(directory::parse_scopes::<Hash>(text).map(drop)),
            (Self::Hosting, _) => return worded(consultation::hosting::Hosting::parse(text).map(drop)),
            _ => return worded(quality::Rules::parse(text).map(drop)),
        };
        let rules =
            parse_rules(vec![(level, text)]).map_err(|why| match text.contains(['“', '”', '；', '，', '（']) {
                true => message!("{why}. Outside comments and strings, use ASCII quotes and punctuation").carried(),
                false => why,
            })?;
        if !rules.has_prohibition(Level::Federation, NO_UNATTENDED_ACCESS) {
            return Err(message!("the federation's rules must keep the forbid rule {NO_UNATTENDED_ACCESS}").carried());
        }
        if rules.levels().any(|has_rules| has_rules == level) && !rules.has_permit(level) {
            return Err("these rules permit nothing, so they would refuse every request. To only forbid, add: \
                        @id(\"allow-the-rest\") permit (principal, action, resource);"
                .into());
        }
        Ok(())
    }
}

impl PolicyEditor {
    pub fn subject(&self, caller: &Caller, document: PolicyDocument, site: Option<SiteId>) -> Result<Subject> {
        Ok(document.subject(&self.config.site_managed_by(caller, site)?))
    }

    /// The text of a version; 0 is the built-in default, or the site's rules from a former federation.
    pub fn text(&self, document: PolicyDocument, subject: &Subject, version: u32) -> Result<String> {
        if let (PolicyDocument::SiteRules, tessera_federation::wire::v2::Scope::Site(site), 0) =
            (document, &subject.scope, version)
            && let Some(text) = carried_rules(&self.documents.commands.store, site)?
        {
            return Ok(text);
        }
        match version {
            0 if document.has_wider_default(&self.documents.ledger)? => Ok(COUNTY_STARTER.to_owned()),
            0 => Ok(document.default_text()),
            _ => self.documents.text(&self.documents.version(subject, version)?),
        }
    }

    /// Also refuses a key that is newer than the active protocol, since an older node could not load the document.
    pub(super) fn check_against_ledger(&self, document: PolicyDocument, text: &str) -> Result<()> {
        if document == PolicyDocument::Directory {
            self.check_directory(text)?;
        }
        self.check_groups(document, text)?;
        if document == PolicyDocument::RegulatorScopes {
            self.check_scopes(text)?;
        }
        if document == PolicyDocument::Catalogue
            && !self.documents.ledger.has_protocol_4()?
            && Catalogue::parse(text).is_ok_and(|it| it.has_national_codes())
        {
            let why = "national codes need protocol 4; upgrade the nodes and activate it first";
            return Err(DocumentError::InvalidText(why.into()).into());
        }
        let has_new_key =
            document == PolicyDocument::AccessSettings && AccessSettings::assignment_priors(text).is_some();
        if has_new_key && !self.documents.ledger.has_protocol_4()? {
            let why = "assignment_priors needs protocol 4; upgrade the nodes and activate it first";
            return Err(DocumentError::InvalidText(why.into()).into());
        }
        Ok(())
    }

    const fn revisions(&self) -> Revisions<'_> {
        Revisions { editor: self }
    }

    /// Validates a draft, and changes nothing.
    pub fn check(&self, caller: &Caller, draft: &Draft) -> Result<Change> {
        released(&self.revisions().check(caller, &Edit::of(draft))?)
    }

    pub async fn propose(&self, caller: &Caller, draft: &Draft) -> Result<Change> {
        released(&self.revisions().propose(caller, &Edit::of(draft)).await?)
    }

    /// What an open proposal would change. `None` for a proposal of another feature's document.
    pub fn change_of(&self, proposal: &Document) -> Option<Change> {
        self.revisions().of_proposal(proposal)?.released()
    }

    pub async fn approve(&self, caller: &Caller, id: &str) -> Result<Change> {
        self.require_released(caller, id)?;
        released(&self.revisions().approve(caller, id).await?)
    }

    pub async fn withdraw(&self, caller: &Caller, id: &str) -> Result<Change> {
        self.require_released(caller, id)?;
        released(&self.revisions().withdraw(caller, id).await?)
    }

    fn require_released(&self, caller: &Caller, id: &str) -> Result<()> {
        let (proposal, revision) = self.revisions().open_proposal(caller, id)?;
        match revision.document.released() {
            Some(_) => Ok(()),
            None => Err(DocumentError::ProposalNotFound(short_id(&proposal.id)).into()),
        }
    }

    pub(super) fn require_whole_node(&self, caller: &Caller) -> Result<()> {
        if self.config.hides_sites_from(caller) { Err(DocumentError::SharedNode.into()) } else { Ok(()) }
    }
}
