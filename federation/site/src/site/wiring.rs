//! Gives each service its handles. Dependencies point from later groups to earlier ones.

use std::sync::Arc;

use tessera_policy::Rules;

use super::{Ports, SiteSetup};
use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::features::accounts::{Accounts, SignIn, Tokens};
use crate::features::audit::Audit;
use crate::features::consent::{Codes, ConsentRecords, Consents, Deadlines, Recorder};
use crate::features::disclosure::{Authoriser, CopyOrigins, Holder, Receipts, Retrieval, WorkingCopies};
use crate::features::history::{LookupLog, Persons, UnreadableRecords};
use crate::features::identity::{CrosswalkLoader, Identities, IdentityReview, Links, PatientInput, Reconciler};
use crate::features::registration::{Erasure, Registrar, Registrations, RestoreCheck};
use crate::ledger::{AccessChanges, Ledger, PrunedEntries};
use crate::patient_keys::{KeyEvaluator, PatientKeys};
use crate::store::Store;
use crate::submission::Commands;
use crate::{Result, SiteConfig};

/// The handles that features are built from.
pub struct Base {
    pub config: Arc<SiteConfig>,
    pub catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
    pub ledger: Arc<Ledger>,
    pub changes: Arc<AccessChanges>,
    pub pruned: Arc<PrunedEntries>,
    pub commands: Arc<Commands>,
    pub evaluator: Arc<KeyEvaluator>,
    pub keys: Arc<PatientKeys>,
    pub ports: Ports,
}

impl Base {
    pub(super) fn open(setup: &SiteSetup) -> Result<Self> {
        let (config, catalogue) = (Arc::new(setup.config.clone()), setup.catalogue.clone());
        let (store, ports) = (setup.store.clone(), setup.ports.clone());
        let clock =
            Arc::new(Clock { state: setup.clock.clone(), runtime: ports.runtime.clone(), store: store.clone() });
        let ledger = Arc::new(Ledger::new(setup.replica.clone(), setup.node, setup.role, setup.domain.clone()));
        let changes = Arc::new(AccessChanges::new(ledger.clone(), ports.transfers.clone()));
        let pruned = Arc::new(PrunedEntries {
            ledger: ledger.clone(),
            peers: ports.peers.clone(),
            runtime: ports.runtime.clone(),
        });
        let commands = Arc::new(Commands::open(setup.outbox.clone(), store.clone(), ledger.clone())?);
        let evaluator = Arc::new(KeyEvaluator::open(
            store.clone(),
            ledger.clone(),
            clock.clone(),
            ports.peers.clone(),
            ports.runtime.clone(),
            setup.sealing.clone(),
        )?);
        let keys = Arc::new(PatientKeys {
            store: store.clone(),
            ledger: ledger.clone(),
            clock: clock.clone(),
            pruned: pruned.clone(),
            evaluator: evaluator.clone(),
            peers: ports.peers.clone(),
            runtime: ports.runtime.clone(),
            cooldowns: Default::default(),
        });
        Ok(Self { config, catalogue, store, clock, ledger, changes, pruned, commands, evaluator, keys, ports })
    }
}

pub struct IdentityServices {
    pub identities: Arc<Identities>,
    pub input: Arc<PatientInput>,
    pub links: Arc<Links>,
    pub reconciler: Arc<Reconciler>,
    pub crosswalk: Arc<CrosswalkLoader>,
    pub review: Arc<IdentityReview>,
}

impl IdentityServices {
    pub(super) fn open(base: &Base, registrations: &Arc<Registrations>) -> Result<Self> {
        let identities =
            Arc::new(Identities::open(&base.config, base.catalogue.clone(), base.store.clone(), base.changes.clone())?);
        let input = Arc::new(PatientInput {
            config: base.config.clone(),
            identities: identities.clone(),
            ledger: base.ledger.clone(),
            keys: base.keys.clone(),
        });
        let links = Arc::new(Links {
            config: base.config.clone(),
            identities: identities.clone(),
            keys: base.keys.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            retry: Default::default(),
        });
        let reconciler = Arc::new(Reconciler {
            identities: identities.clone(),
            links: links.clone(),
            registrations: registrations.clone(),
            keys: base.keys.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            changes: base.changes.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let crosswalk = Arc::new(CrosswalkLoader {
            identities: identities.clone(),
            links: links.clone(),
            reconciler: reconciler.clone(),
            registrations: registrations.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            changes: base.changes.clone(),
            runtime: base.ports.runtime.clone(),
        });
        let review = Arc::new(IdentityReview {
            config: base.config.clone(),
            identities: identities.clone(),
            input: input.clone(),
            reconciler: reconciler.clone(),
            crosswalk: crosswalk.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            changes: base.changes.clone(),
            images: base.ports.images.clone(),
            runtime: base.ports.runtime.clone(),
        });
        Ok(Self { identities, input, links, reconciler, crosswalk, review })
    }
}

pub struct RegistrationServices {
    pub registrations: Arc<Registrations>,
    pub restore: Arc<RestoreCheck>,
    pub registrar: Arc<Registrar>,
    pub erasure: Arc<Erasure>,
}

impl RegistrationServices {
    pub(super) fn new(base: &Base, identity: &IdentityServices, registrations: &Arc<Registrations>) -> Self {
        let restore = Arc::new(RestoreCheck {
            registrations: registrations.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            state: Default::default(),
        });
        let registrar = Arc::new(Registrar {
            config: base.config.clone(),
            registrations: registrations.clone(),
            restore: restore.clone(),
            identities: identity.identities.clone(),
            links: identity.links.clone(),
            keys: base.keys.clone(),
            commands: base.commands.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            worker: Default::default(),
        });
        let erasure = Arc::new(Erasure {
            registrations: registrations.clone(),
            keys: base.keys.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            changes: base.changes.clone(),
            clock: base.clock.clone(),
        });
        Self { registrations: registrations.clone(), restore, registrar, erasure }
    }
}

pub struct LookupServices {
    pub log: Arc<LookupLog>,
    pub unreadable: Arc<UnreadableRecords>,
    pub persons: Arc<Persons>,
}

impl LookupServices {
    pub(super) fn new(base: &Base, identity: &IdentityServices, registrations: &Arc<Registrations>) -> Self {
        let log = Arc::new(LookupLog {
            config: base.config.clone(),
            input: identity.input.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            appending: Default::default(),
            appended: Default::default(),
        });
        let unreadable = Arc::new(UnreadableRecords::default());
        let persons = Arc::new(Persons {
            config: base.config.clone(),
            input: identity.input.clone(),
            identities: identity.identities.clone(),
            links: identity.links.clone(),
            registrations: registrations.clone(),
            keys: base.keys.clone(),
            log: log.clone(),
            unreadable: unreadable.clone(),
            ledger: base.ledger.clone(),
            runtime: base.ports.runtime.clone(),
        });
        Self { log, unreadable, persons }
    }
}

pub struct ConsentServices {
    pub records: Arc<ConsentRecords>,
    pub deadlines: Arc<Deadlines>,
    pub recorder: Arc<Recorder>,
    pub codes: Arc<Codes>,
    pub consents: Arc<Consents>,
}

impl ConsentServices {
    pub(super) fn new(base: &Base, identity: &IdentityServices, lookups: &LookupServices) -> Self {
        let records = Arc::new(ConsentRecords::new(base.store.clone(), base.ledger.clone()));
        let deadlines = Arc::new(Deadlines::new(base.store.clone(), base.ledger.clone()));
        let recorder = Arc::new(Recorder {
            records: records.clone(),
            deadlines: deadlines.clone(),
            keys: base.keys.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            retry: Default::default(),
        });
        let codes = Arc::new(Codes {
            config: base.config.clone(),
            input: identity.input.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            last_redemption: Default::default(),
        });
        let consents = Arc::new(Consents {
            config: base.config.clone(),
            records: records.clone(),
            recorder: recorder.clone(),
            codes: codes.clone(),
            deadlines: deadlines.clone(),
            input: identity.input.clone(),
            persons: lookups.persons.clone(),
            keys: base.keys.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            pruned: base.pruned.clone(),
            changes: base.changes.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            granting: Default::default(),
        });
        Self { records, deadlines, recorder, codes, consents }
    }
}

pub struct DisclosureServices {
    pub authoriser: Arc<Authoriser>,
    pub holder: Arc<Holder>,
    pub receipts: Arc<Receipts>,
    pub origins: Arc<CopyOrigins>,
    pub copies: Arc<WorkingCopies>,
    pub retrieval: Arc<Retrieval>,
}

impl DisclosureServices {
    pub(super) fn new(
        base: &Base,
        rules: Arc<Rules>,
        identity: &IdentityServices,
        registrations: &Arc<Registrations>,
        lookups: &LookupServices,
        consent: &ConsentServices,
    ) -> Self {
        let authoriser = Arc::new(Authoriser {
            config: base.config.clone(),
            rules,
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
        });
        let holder = Arc::new(Holder {
            authoriser: authoriser.clone(),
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
        });
        let origins = Arc::new(CopyOrigins { config: base.config.clone(), store: base.store.clone() });
        let copies = Arc::new(WorkingCopies {
            origins: origins.clone(),
            config: base.config.clone(),
            consents: consent.records.clone(),
            identities: identity.identities.clone(),
            keys: base.keys.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            pruned: base.pruned.clone(),
            changes: base.changes.clone(),
            clock: base.clock.clone(),
            images: base.ports.images.clone(),
            runtime: base.ports.runtime.clone(),
            cache: Default::default(),
            fetched: Default::default(),
        });
        let retrieval = Arc::new(Retrieval {
            config: base.config.clone(),
            input: identity.input.clone(),
            persons: lookups.persons.clone(),
            copies: copies.clone(),
            receipts: receipts.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            peers: base.ports.peers.clone(),
            transfers: base.ports.transfers.clone(),
            runtime: base.ports.runtime.clone(),
        });
        Self { authoriser, holder, receipts, origins, copies, retrieval }
    }
}

pub struct UserServices {
    pub audit: Arc<Audit>,
    pub accounts: Arc<Accounts>,
    pub sign_in: SignIn,
    pub tokens: Tokens,
}

impl UserServices {
    pub(super) fn open(
        base: &Base,
        identity: &IdentityServices,
        lookups: &LookupServices,
        disclosure: &DisclosureServices,
    ) -> Result<Self> {
        let audit = Arc::new(Audit {
            config: base.config.clone(),
            log: lookups.log.clone(),
            input: identity.input.clone(),
            identities: identity.identities.clone(),
            origins: disclosure.origins.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            runtime: base.ports.runtime.clone(),
            recent: Default::default(),
        });
        let accounts = Arc::new(Accounts::open(
            base.config.clone(),
            base.store.clone(),
            audit.clone(),
            base.ports.runtime.clone(),
        )?);
        let tokens = Tokens {
            accounts: accounts.clone(),
            store: base.store.clone(),
            clock: base.clock.clone(),
            writing: Default::default(),
        };
        Ok(Self { audit, sign_in: SignIn { accounts: accounts.clone() }, accounts, tokens })
    }
}
