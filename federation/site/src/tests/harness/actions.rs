//! What many tests have one node do. None of it waits for the ledger.

use tessera_consensus::kernel::{KIND_NOTHING, Rejection};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Kind;
use tessera_consensus::{Lane, LedgerIndex, NodeId, SiteId};
use tessera_federation::RecordId;
use tessera_federation::outbox::{Outbox, Settled};
use tessera_federation::wire::v1::{self, EvidenceProof, Tag, TagAlgorithm};
use tessera_policy::{Action, ConsentId, ConsentTerms, Identifier, Purpose, Role};
use tessera_storage::engine::Batch;

use super::{Node, object, ok, ready, site_id, treatment_at_b};
use crate::catalogue::{Description, Disposition, LocalPatient};
use crate::features::consent::{ConsentEntry, GrantScope, IssueCode, IssuedCode};
use crate::features::disclosure::{AccessRequest, Claim};
use crate::features::history::{Occasion, PatientHistory, Person};
use crate::features::identity::{CrosswalkReport, LoadCrosswalk};
use crate::features::patients::Basis;
use crate::features::registration::Registration;
use crate::patient_keys::Priority;
use crate::submission::CommandContext;
use crate::{Caller, DAY_MS, Result};

impl Node {
    pub fn id(&self) -> NodeId {
        self.base.ledger.node()
    }

    pub fn site_id(&self) -> SiteId {
        self.base.config.default_site().id.clone()
    }

    pub fn replica(&self) -> &Replica {
        self.base.ledger.replica()
    }

    pub fn outbox(&self) -> &Outbox {
        self.base.commands.outbox()
    }

    pub fn caller(&self) -> Caller {
        self.caller_named("li.wei")
    }

    fn caller_named(&self, user: &str) -> Caller {
        Caller::operator(self.site_id(), user, Role::Physician)
    }

    /// Queues a bulk command that no service has built.
    pub fn enqueue(&self, kind: Kind, public: Vec<u8>, sealed: Option<Vec<u8>>) {
        let draft = CommandContext::None.draft(Lane::Bulk, kind, public, sealed);
        self.base.commands.enqueue(vec![draft], Batch::new()).expect("room in the outbox");
    }

    /// Queues commands that have no effect.
    pub fn enqueue_filler(&self, count: u64) {
        (0..count).for_each(|_| self.enqueue(KIND_NOTHING, Vec::new(), None));
    }

    /// Reports an invented outcome to the services. The real command, if there is one, stays in the outbox.
    pub fn report_outcome(&self, kind: Kind, context: &CommandContext, outcome: Result<(), Rejection>) {
        let (lane, index) = (Lane::Bulk, LedgerIndex(7));
        let matter = context.draft(lane, kind, Vec::new(), None).matter;
        self.submitter.report(&Settled { lane, kind, public: Vec::new(), matter, index, outcome }).expect("reported");
    }

    pub fn report_consent_outcome(&self, consent: ConsentId, outcome: Result<(), Rejection>) {
        self.report_outcome(v1::CONSENT, &CommandContext::Consent { consent, is_revocation: false }, outcome);
    }

    /// Queues a consent without checking its identifier or terms, and without looking for an earlier use of its code.
    pub fn record_consent(&self, patient: &Identifier, terms: ConsentTerms, code: Option<&str>) -> ConsentId {
        let code = code.map(|text| self.consent.consents.parse_code(text).expect("a well-formed code"));
        let prove = |consent: &ConsentId, terms: &ConsentTerms| {
            code.map_or(EvidenceProof::Attestation, |(issuer, code)| code.confirm(&issuer, consent, terms))
        };
        ok(self.consent.recorder.record(None, &self.site_id(), patient.clone(), terms, prove))
    }

    /// Queues a 30-day grant to hospital B for treatment, attested by this site.
    pub fn record_grant(&self, patient: &Identifier) -> ConsentId {
        self.record_grant_for(patient, 30 * DAY_MS, None)
    }

    pub fn record_grant_for(&self, patient: &Identifier, ms: u64, code: Option<&str>) -> ConsentId {
        let terms = treatment_at_b().terms(self.base.clock.now().plus_ms(ms)).expect("valid terms");
        self.record_consent(patient, terms, code)
    }

    pub fn issue_code(&self, patient: &Identifier, scope: GrantScope) -> Result<IssuedCode> {
        ready(self.consent.codes.issue(&self.caller(), IssueCode { patient: patient.reveal_command_form(), scope }))
    }

    /// A consent as it is listed among the patient's.
    #[track_caller]
    pub fn listed(&self, patient: &Identifier, consent: ConsentId) -> ConsentEntry {
        let entries = ok(self.consent.consents.list(&self.caller(), &patient.reveal_command_form()));
        entries.into_iter().find(|entry| entry.details.consent == consent).expect("the consent is listed")
    }

    /// Decides a request by hospital B's physician, for treatment.
    pub fn decide(&self, registration: Registration) -> Result<bool> {
        let requester = site_id("hospital-b");
        let user = Caller { site: requester.clone(), ..self.caller() }.assertion()?;
        let request =
            AccessRequest { user, requester, purpose: Purpose::Treatment, action: Action::Fetch, claim: Claim::None };
        ready(self.disclosure.authoriser.decide(&request, &registration.into()))
            .map(|verdict| verdict.decision.is_allowed())
    }

    /// Decides such a request for an invented study that is registered under `patient`.
    pub fn decide_for(&self, patient: &Identifier) -> Result<bool> {
        self.decide_on("1.2.3", patient)
    }

    pub fn decide_on(&self, study: &str, patient: &Identifier) -> Result<bool> {
        self.decide(Registration {
            study: study.into(),
            site: self.site_id(),
            patient: LocalPatient::of("A", "1"),
            identifier: patient.clone(),
            record: RecordId::from_bytes([1; 16]),
            revision: 1,
            tag: Tag::from_parts(TagAlgorithm::KeyedBlake3, [1; 32]),
        })
    }

    #[track_caller]
    pub fn allows(&self, patient: &Identifier) -> bool {
        self.decide_for(patient).expect("a decision")
    }

    #[track_caller]
    pub fn person(&self, patient: &Identifier) -> Person {
        ok(self.lookups.persons.look_up(&self.caller(), patient, Occasion::History))
    }

    #[track_caller]
    pub fn history_of(&self, patient: &Identifier, user: &str) -> PatientHistory {
        ok(self.history.of(&self.caller_named(user), &patient.reveal_command_form()))
    }

    /// Queues a link that no crosswalk row needs to state. Returns whether it did.
    #[track_caller]
    pub fn link(&self, local: &Identifier, other: &Identifier) -> bool {
        ok(self.identity.links.link(local, other, Basis::Unchecked, Priority::Live))
    }

    /// Loads crosswalk rows, each with its fields separated by commas.
    pub fn load_rows(&self, rows: &[&str]) -> CrosswalkReport {
        self.change_rows(rows, false)
    }

    pub fn remove_rows(&self, rows: &[&str]) -> CrosswalkReport {
        self.change_rows(rows, true)
    }

    fn change_rows(&self, rows: &[&str], remove: bool) -> CrosswalkReport {
        let rows = (1..).zip(rows.iter().map(|row| row.split(',').map(str::to_owned).collect())).collect();
        ok(self.identity.crosswalk.load(&self.caller(), LoadCrosswalk { rows, remove, dry_run: false }))
    }

    /// Catalogues an object of `site` that arrived at `at_ms`.
    pub fn store_at(&self, site: &str, description: Description, at_ms: u64) {
        let recorded = self.base.catalogue.record_object(&object(site, description, at_ms), at_ms);
        assert_eq!(recorded.expect("a working disk").0, Disposition::New);
    }

    /// Catalogues an object of the default site that arrived long ago.
    pub fn store_quiet(&self, description: Description) {
        self.store_at(self.site_id().as_str(), description, 1);
    }

    /// One round of the registrar.
    #[track_caller]
    pub fn register_quiet(&self) {
        assert!(ok(self.registration.registrar.register_quiet()).failure.is_none());
    }

    pub fn registration_of(&self, study: &str) -> Option<Registration> {
        self.registration.registrations.get(study).expect("a working disk")
    }
}
