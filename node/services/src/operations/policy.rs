//! `tessera policy`.

use similar::TextDiff;
use tessera_api::Result;
use tessera_api::policy::{
    self, Explanation, ExplanationQuery, PolicyApi, PolicyDraft, PolicyOutcome, PolicyOverview, PolicyProposal,
    PolicyQuery, PolicyText, PolicyUsed, PolicyVersion, ProposalState, Ruling, RulingReason, SiteAccess,
};
use tessera_base::time::rfc3339;
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::machine::documents::Document;
use tessera_federation::wire::v2::{DocumentVersion, Scope};
use tessera_policy::{Decision, Purpose, Role};
use tessera_site::features::disclosure::SupposedUser;
use tessera_site::features::governance::{DocumentError, Standing, short_id};
use tessera_site::features::policy::{Change, PolicyDocument};
use tessera_site::internal::{DocumentKind, Edit, Revision, Revisions, distinct_emergencies};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::sensitivity::classification;
use super::{InvalidField, Operations, joined, parse_field};

/// Beyond this, the diff is correct but not minimal.
const DIFF_TIME_MAX: std::time::Duration = std::time::Duration::from_millis(200);

fn document_named(name: &str) -> Result<DocumentKind, InvalidField> {
    let known = || joined(DocumentKind::all().map(DocumentKind::name), ", ");
    DocumentKind::named(name.trim())
        .ok_or_else(|| InvalidField::new("name", message!("unknown document {name}; use {}", known()).carried()))
}

pub(super) fn site_named(site: Option<&str>) -> Result<Option<SiteId>, InvalidField> {
    site.map(|site| parse_field("site", site)).transpose()
}

fn diff(before: &str, after: &str) -> String {
    let lines = TextDiff::configure().timeout(DIFF_TIME_MAX).diff_lines(before, after);
    lines.unified_diff().missing_newline_hint(false).to_string()
}

pub fn policies_used(versions: &[DocumentVersion]) -> Vec<PolicyUsed> {
    let used = |it: &DocumentVersion| {
        Some(PolicyUsed { name: PolicyDocument::from_repr(it.document_type)?.name().into(), version: it.version })
    };
    versions.iter().filter_map(used).collect()
}

pub(super) fn outcome(change: &Change) -> PolicyOutcome {
    revision_outcome(&Revision::of(change))
}

fn revision_outcome(change: &Revision) -> PolicyOutcome {
    let (state, approvals_missing) = match change.proposal.map(|(_, standing)| standing) {
        None => (ProposalState::Valid, 0),
        Some(Standing::Proposed { approvals_missing }) => (ProposalState::Proposed, approvals_missing),
        Some(Standing::InForce) => (ProposalState::InForce, 0),
        Some(Standing::Withdrawn) => (ProposalState::Withdrawn, 0),
    };
    PolicyOutcome {
        name: change.document.name().into(),
        state,
        id: change.proposal.map(|(id, _)| short_id(&id)),
        version: change.replaces + 1,
        approvals_missing,
        diff: diff(&change.before, &change.after) + change.explanation().as_str(),
        skipped: None,
    }
}

fn ruling(decision: Decision) -> Ruling {
    let allowed = decision.is_allowed();
    let reasons = match decision {
        Decision::Allow { basis } => Vec::from_iter(basis.into_iter().map(|it| RulingReason {
            code: it.kind.to_string(),
            level: Some(it.level.into()),
            rule: Some(it.rule.into()),
            consents: it.consents.iter().map(ToString::to_string).collect(),
        })),
        Decision::Deny { reasons } => Vec::from_iter(reasons.into_iter().map(|it| RulingReason {
            code: it.code.to_string(),
            level: it.level.map(Into::into),
            rule: it.rule.map(Into::into),
            consents: Vec::new(),
        })),
    };
    Ruling { allowed, reasons }
}

impl PolicyApi for Operations {
    fn list_policies(&self) -> Result<PolicyOverview> {
        let (base, caller, mut documents) = (&self.site.base, self.caller(), Vec::new());
        for document in DocumentKind::all() {
            let sites = base.config.sites.iter().map(|site| &site.id).filter(|site| caller.may_see(site.as_str()));
            for site in sites.take(if document.is_per_site() { usize::MAX } else { 1 }) {
                documents.push(self.document_shown(document, site)?);
            }
        }
        let proposals = base.documents.proposals()?;
        Ok(PolicyOverview {
            is_active: base.ledger.has_protocol_2()?,
            is_core: base.ledger.is_core()?,
            has_local_rules: base.policy.has_local_rules(),
            documents,
            superseded: self.superseded_shown()?,
            proposals: proposals
                .iter()
                .filter_map(|it| self.proposal_shown(it).transpose())
                .collect::<Result<_, _>>()?,
        })
    }

    fn policy_text(&self, query: PolicyQuery) -> Result<PolicyText> {
        let editor = self.revisions();
        let document = document_named(&query.name)?;
        let subject = self.answer(editor.subject(&self.caller(), document, site_named(query.site.as_deref())?))?;
        let in_force = self.site.base.documents.in_force(&subject)?.as_ref().map_or(0, Document::number);
        let version = query.version.unwrap_or(in_force);
        let text = self.answer(editor.text(document, &subject, version))?;
        let before = version.checked_sub(1).and_then(|before| editor.text(document, &subject, before).ok());
        Ok(PolicyText { name: document.name().into(), version, diff: before.map(|before| diff(&before, &text)), text })
    }

    fn policy_form(&self, edit: policy::PolicyEdit) -> Result<policy::PolicyForm> {
        let defaults = match document_named(&edit.document.name)?.released() {
            Some(PolicyDocument::ConsultationSettings) => tessera_clinical::consultation::settings::DEFAULT,
            _ => "",
        };
        let text = match edit.proposal {
            Some(id) => {
                let found = self.superseded_shown()?.into_iter().find(|it| it.proposal.id == id);
                found.ok_or_else(|| tessera_site::SiteError::from(DocumentError::ProposalNotFound(id)))?.text
            }
            None => self.policy_text(edit.document)?.text,
        };
        let form = super::policy_form::edit(&text, defaults, &edit.changes);
        form.map_err(|error| InvalidField::new("changes", error).into())
    }

    async fn propose_policy(&self, call: PolicyDraft) -> Result<PolicyOutcome> {
        let PolicyDraft { name, site, text, note, replaces, dry_run } = call;
        let draft = Edit { document: document_named(&name)?, site: site_named(site.as_deref())?, text, note, replaces };
        // A failed export leaves an empty file, which must not reset the settings.
        if matches!(
            draft.document.released(),
            Some(PolicyDocument::AccessSettings | PolicyDocument::ConsultationSettings)
        ) && draft.text.trim().is_empty()
        {
            return Err(
                InvalidField::new("text", "the settings are empty; write at least one `key = value` line").into()
            );
        }
        let editor = self.revisions();
        let caller = self.caller();
        let change = if dry_run { editor.check(&caller, &draft) } else { editor.propose(&caller, &draft).await };
        Ok(revision_outcome(&self.answer(change)?))
    }

    async fn approve_policy(&self, id: String) -> Result<PolicyOutcome> {
        Ok(revision_outcome(&self.answer(self.revisions().approve(&self.caller(), &id).await)?))
    }

    async fn withdraw_policy(&self, id: String) -> Result<PolicyOutcome> {
        Ok(revision_outcome(&self.answer(self.revisions().withdraw(&self.caller(), &id).await)?))
    }

    async fn explain(&self, query: ExplanationQuery) -> Result<Explanation> {
        let asking = SupposedUser {
            role: query.role.map_or(Ok(Role::Physician), |role| parse_field("role", &role))?,
            title: query.title.map(|title| parse_field("title", &title)).transpose()?,
            purpose: query.purpose.map_or(Ok(Purpose::Treatment), |purpose| parse_field("purpose", &purpose))?,
        };
        let (access, caller) = (&self.site.access, self.caller());
        let study = self.answer(access.sensitivity.own_study(&caller, &query.study))?;
        let explained = self.answer(access.offers.explain(&caller, &study, asking).await)?;
        let sites = explained.sites.into_iter().map(|it| SiteAccess {
            site_name: self.site_name(&it.site),
            site: it.site.to_string(),
            ordinary: ruling(it.ordinary),
            with_encounter: ruling(it.with_encounter),
            with_break_glass: ruling(it.with_break_glass),
        });
        Ok(Explanation {
            classification: classification(self.site.base.classifier.classify(&study)?),
            study: study.description.study,
            has_identity_conflict: explained.has_identity_conflict,
            policies: policies_used(&explained.versions),
            sites: sites.collect(),
        })
    }
}

impl Operations {
    fn revisions(&self) -> Revisions<'_> {
        Revisions { editor: &self.site.access.policies }
    }

    fn node_names(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|node| self.site.base.ledger.node_name(node)).collect()
    }

    /// Why this node could not use a version or proposal.
    fn fault_of(&self, name: DocumentKind, document: &Document) -> Option<String> {
        let text = self.site.base.documents.text(document).map_err(|error| error.to_string());
        text.and_then(|text| name.validate(&text)).err()
    }

    fn document_shown(&self, name: DocumentKind, site: &SiteId) -> Result<policy::PolicyDocument> {
        let (base, subject) = (&self.site.base, name.subject(site));
        let in_force = base.documents.in_force(&subject)?;
        let is_suspect = match name.released() {
            Some(released) if released.governs_access() => base.policy.in_force(site).is_err(),
            Some(_) => self.site.quality.standards.fault().is_some(),
            None => true,
        };
        let version = |it: Document| PolicyVersion {
            version: it.number(),
            published: rfc3339(it.time.0),
            proposed_by: base.ledger.node_name(&it.proposer),
            approved_by: self.node_names(&it.approvals),
            note: it.header.note,
        };
        Ok(policy::PolicyDocument {
            name: name.name().into(),
            site: name.is_per_site().then(|| site.to_string()),
            version: in_force.as_ref().map_or(0, Document::number),
            fault: in_force.filter(|_| is_suspect).and_then(|it| self.fault_of(name, &it)),
            versions: base.documents.versions(&subject)?.into_iter().map(version).collect(),
        })
    }

    fn superseded_shown(&self) -> Result<Vec<policy::SupersededProposal>> {
        let (documents, mut shown) = (&self.site.base.documents, Vec::new());
        for lapsed in documents.superseded()? {
            // A proposal made in the meantime deletes the text.
            if let (Some(proposal), Ok(text)) = (self.proposal_shown(&lapsed)?, documents.text(&lapsed)) {
                shown.push(policy::SupersededProposal { proposal, text });
            }
        }
        Ok(shown)
    }

    fn proposal_shown(&self, proposal: &Document) -> Result<Option<PolicyProposal>> {
        let Some(change) = self.revisions().of_proposal(proposal) else { return Ok(None) };
        let ledger = &self.site.base.ledger;
        let approvals_missing = self.site.base.documents.approvals_missing(proposal)?;
        let approvers = ledger.approval_lines(&proposal.proposer, &proposal.approvals, approvals_missing)?;
        Ok(Some(PolicyProposal {
            briefing: [change.briefing(ledger)?, approvers].concat(),
            id: short_id(&proposal.id),
            name: change.document.name().into(),
            site: match &change.subject.scope {
                Scope::SiteApproved(site) => Some(site.to_string()),
                _ => None,
            },
            replaces: change.replaces,
            proposed: rfc3339(proposal.time.0),
            proposed_by: ledger.node_name(&proposal.proposer),
            note: proposal.header.note.clone(),
            approved_by: self.node_names(&proposal.approvals),
            approvals_missing,
            is_approved_here: proposal.approvals.contains(&ledger.node()),
            is_own: proposal.proposer == ledger.node(),
            diff: diff(&change.before, &change.after) + change.explanation().as_str(),
            fault: self.fault_of(change.document, proposal),
        }))
    }

    /// The status warnings about the policy and about break-glass reviews.
    pub fn coded_access_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let base = &self.site.base;
        let faults = base.config.sites.iter().filter_map(|site| base.policy.in_force(&site.id).err());
        let mut warnings: Vec<Message> = faults.map(|error| message!("{error}; see `tessera policy list`")).collect();
        warnings.dedup();
        let cases = distinct_emergencies(base.cases.unreviewed()?);
        let now = base.clock.now();
        let overdue = cases.iter().filter(|case| case.is_overdue(now)).count();
        warnings.extend((!cases.is_empty()).then(|| {
            message!(
                "{} break-glass cases await review, {overdue} of them for more than 72 hours; see `tessera break-glass \
                 list` or the console",
                cases.len()
            )
        }));
        Ok(warnings)
    }

    in_english!(access_warnings(&self) -> anyhow::Result<Vec<String>> = coded_access_warnings);
}
