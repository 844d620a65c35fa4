//! Gives the services that decide and explain access their handles.

use std::sync::Arc;

use super::{Base, ConsentServices, IdentityServices, LookupServices, UserServices};
use crate::features::audit::Audit;
use crate::features::break_glass::BreakGlass;
use crate::features::disclosure::{
    Authoriser, CopyOrigins, DirectLookups, Holder, Offers, Receipts, Retrieval, WatchList, WorkingCopies,
};
use crate::features::encounters::Encounters;
use crate::features::policy::PolicyEditor;
use crate::features::provenance::Fetchers;
use crate::features::registration::Registrations;
use crate::features::sensitivity::Sensitivity;
use crate::features::validity::Validity;

pub struct DisclosureServices {
    pub authoriser: Arc<Authoriser>,
    pub holder: Arc<Holder>,
    pub receipts: Arc<Receipts>,
    pub origins: Arc<CopyOrigins>,
    pub copies: Arc<WorkingCopies>,
    pub retrieval: Arc<Retrieval>,
    pub validity: Arc<Validity>,
}

impl DisclosureServices {
    pub(super) fn new(
        base: &Base,
        identity: &IdentityServices,
        registrations: &Arc<Registrations>,
        lookups: &LookupServices,
        consent: &ConsentServices,
    ) -> Self {
        let authoriser = Arc::new(Authoriser {
            config: base.config.clone(),
            policy: base.policy.clone(),
            classifier: base.classifier.clone(),
            identities: identity.identities.clone(),
            links: identity.links.clone(),
            registrations: registrations.clone(),
            consents: consent.records.clone(),
            codes: consent.codes.clone(),
            keys: base.keys.clone(),
            unreadable: lookups.unreadable.clone(),
            catalogue: base.catalogue.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let copies = working_copies(base, identity, registrations, consent);
        let validity = copies.validity.clone();
        let audit = consent.consents.audit.clone();
        let holder = Arc::new(Holder {
            validity: validity.clone(),
            watched: WatchList::new(base.store.clone()),
            authoriser: authoriser.clone(),
            cases: base.cases.clone(),
            assignments: base.assignments.clone(),
            consultations: base.consultations.clone(),
            pacs_checks: Default::default(),
            recent_grounds: Default::default(),
            audit: audit.clone(),
            registrations: registrations.clone(),
            commands: base.commands.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let receipts = Arc::new(Receipts {
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            runtime: base.ports.runtime.clone(),
            added: Default::default(),
            kept_until: Default::default(),
        });
        let direct = Arc::new(DirectLookups {
            input: identity.input.clone(),
            ledger: base.ledger.clone(),
            peers: base.ports.peers.clone(),
        });
        let retrieval = Arc::new(Retrieval {
            audit,
            config: base.config.clone(),
            input: identity.input.clone(),
            persons: lookups.persons.clone(),
            direct,
            encounters: base.encounters.clone(),
            policy: base.policy.clone(),
            copies: copies.clone(),
            receipts: receipts.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            peers: base.ports.peers.clone(),
            transfers: base.ports.transfers.clone(),
            runtime: base.ports.runtime.clone(),
        });
        Self { authoriser, holder, receipts, origins: copies.origins.clone(), copies, retrieval, validity }
    }
}

pub(super) fn audit(base: &Base, identity: &IdentityServices, lookups: &LookupServices) -> Arc<Audit> {
    Arc::new(Audit {
        config: base.config.clone(),
        log: lookups.log.clone(),
        input: identity.input.clone(),
        identities: identity.identities.clone(),
        fetchers: Arc::new(Fetchers { config: base.config.clone(), store: base.store.clone() }),
        catalogue: base.catalogue.clone(),
        store: base.store.clone(),
        runtime: base.ports.runtime.clone(),
        recent: Default::default(),
        past_volumes: Default::default(),
    })
}

fn working_copies(
    base: &Base,
    identity: &IdentityServices,
    registrations: &Arc<Registrations>,
    consent: &ConsentServices,
) -> Arc<WorkingCopies> {
    let origins = Arc::new(CopyOrigins {
        fetchers: consent.consents.audit.fetchers.clone(),
        encounters: base.encounters.clone(),
        cases: base.cases.clone(),
        assignments: base.assignments.clone(),
        consultations: base.consultations.clone(),
        policy: base.policy.clone(),
        store: base.store.clone(),
        listing: Default::default(),
    });
    let validity = Arc::new(Validity {
        clock: base.clock.clone(),
        config: base.config.clone(),
        policy: base.policy.clone(),
        classifier: base.classifier.clone(),
        keys: base.keys.clone(),
        catalogue: base.catalogue.clone(),
        store: base.store.clone(),
        ledger: base.ledger.clone(),
        changes: base.changes.clone(),
        identities: identity.identities.clone(),
        input: identity.input.clone(),
        registrations: registrations.clone(),
        consents: consent.records.clone(),
        origins: origins.clone(),
        answers: Default::default(),
        copy_facts: Default::default(),
        pruning: Default::default(),
    });
    Arc::new(WorkingCopies {
        validity,
        origins,
        config: base.config.clone(),
        consents: consent.records.clone(),
        identities: identity.identities.clone(),
        keys: base.keys.clone(),
        catalogue: base.catalogue.clone(),
        store: base.store.clone(),
        ledger: base.ledger.clone(),
        pruned: base.pruned.clone(),
        clock: base.clock.clone(),
        images: base.ports.images.clone(),
        runtime: base.ports.runtime.clone(),
        fetched: Default::default(),
        running: Default::default(),
    })
}

pub struct AccessServices {
    pub policies: Arc<PolicyEditor>,
    pub sensitivity: Arc<Sensitivity>,
    pub encounters: Encounters,
    pub break_glass: BreakGlass,
    pub offers: Offers,
}

impl AccessServices {
    pub(super) fn new(
        base: &Base,
        identity: &IdentityServices,
        disclosure: &DisclosureServices,
        users: &UserServices,
    ) -> Self {
        let (audit, runtime) = (&users.audit, &base.ports.runtime);
        let policies =
            PolicyEditor { config: base.config.clone(), documents: base.documents.clone(), audit: audit.clone() };
        let sensitivity = Sensitivity {
            config: base.config.clone(),
            classifier: base.classifier.clone(),
            input: identity.input.clone(),
            identities: identity.identities.clone(),
            registrations: disclosure.authoriser.registrations.clone(),
            audit: audit.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            changes: base.changes.clone(),
            runtime: runtime.clone(),
            rules_changed: Default::default(),
        };
        let encounters = Encounters {
            book: base.encounters.clone(),
            looks: disclosure.retrieval.persons.gate.looks.clone(),
            accounts: users.accounts.clone(),
            policy: base.policy.clone(),
            input: identity.input.clone(),
            audit: audit.clone(),
            store: base.store.clone(),
            clock: base.clock.clone(),
            runtime: runtime.clone(),
        };
        let break_glass = BreakGlass {
            cases: base.cases.clone(),
            direct: disclosure.retrieval.direct.clone(),
            retrieval: disclosure.retrieval.clone(),
            audit: audit.clone(),
            commands: base.commands.clone(),
            ledger: base.ledger.clone(),
            changes: base.changes.clone(),
            clock: base.clock.clone(),
            runtime: runtime.clone(),
        };
        let offers = Offers {
            config: base.config.clone(),
            authoriser: disclosure.authoriser.clone(),
            cases: base.cases.clone(),
            audit: audit.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: runtime.clone(),
            windows: Default::default(),
        };
        Self { policies: Arc::new(policies), sensitivity: Arc::new(sensitivity), encounters, break_glass, offers }
    }
}
