//! Gives each service its handles. Dependencies point from later groups to earlier ones.

use std::sync::Arc;

use super::{DisclosureServices, Ports, SiteSetup};
use crate::catalogue::Catalogue;
use crate::clock::Clock;
use crate::delivery::Deliveries;
use crate::features::accounts::{Accounts, SignIn, Tokens};
use crate::features::audit::Audit;
use crate::features::break_glass::Cases;
use crate::features::completeness::Completeness;
use crate::features::consent::{Codes, ConsentRecords, Consents, Deadlines, Recorder};
use crate::features::consultation::CaseBook;
use crate::features::encounters::EncounterBook;
use crate::features::governance::Documents;
use crate::features::history::{LookupLog, Persons, UnreadableRecords};
use crate::features::identity::{CrosswalkLoader, Identities, IdentityReview, Links, PatientInput, Reconciler};
use crate::features::look_book::LookBook;
use crate::features::peer_review::Assignments;
use crate::features::policy::{LookupGate, Policy};
use crate::features::registration::{Erasure, Registrar, Registrations, RestoreCheck};
use crate::features::results::ResultQueue;
use crate::features::sensitivity::Classifier;
use crate::ledger::{AccessChanges, Ledger, PrunedEntries};
use crate::patient_keys::{Allowances, KeyDealer, KeyEvaluator, LookupBudget, PatientKeys};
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
    pub dealer: Arc<KeyDealer>,
    pub keys: Arc<PatientKeys>,
    pub budget: Arc<LookupBudget>,
    pub shares: Arc<crate::shares::Shares>,
    pub documents: Arc<Documents>,
    pub completeness: Arc<Completeness>,
    pub policy: Arc<Policy>,
    pub classifier: Arc<Classifier>,
    pub encounters: Arc<EncounterBook>,
    pub cases: Arc<Cases>,
    pub assignments: Arc<Assignments>,
    pub consultations: Arc<CaseBook>,
    pub results: Arc<ResultQueue>,
    pub deliveries: Arc<Deliveries>,
    pub ports: Ports,
}

impl Base {
    pub(super) fn open(setup: &SiteSetup) -> Result<Self> {
        let (config, catalogue) = (Arc::new(setup.config.clone()), setup.catalogue.clone());
        let (store, ports) = (setup.store.clone(), setup.ports.clone());
        store.open_journal(&ports.runtime)?;
        catalogue.journal.get_or_init(|| store.clone());
        let (peers, runtime) = (ports.peers.clone(), ports.runtime.clone());
        let clock = Arc::new(Clock::open(setup.clock.clone(), runtime.clone(), store.clone())?);
        let ledger = Arc::new(Ledger::new(setup.replica.clone(), setup.node, setup.role, setup.domain.clone()));
        let changes = Arc::new(AccessChanges::new(ledger.clone(), ports.transfers.clone()));
        let pruned = Arc::new(PrunedEntries::new(ledger.clone(), peers, runtime));
        let commands = Arc::new(Commands::open(setup.outbox.clone(), store.clone(), ledger.clone())?);
        let documents =
            Arc::new(Documents { commands: commands.clone(), ledger: ledger.clone(), runtime: ports.runtime.clone() });
        let allowances = Arc::new(Allowances::new(documents.clone(), ledger.clone(), clock.clone()));
        let budget = Arc::new(LookupBudget::open(allowances.clone(), store.clone())?);
        let evaluator = Arc::new(KeyEvaluator::open(
            store.clone(),
            ledger.clone(),
            clock.clone(),
            ports.peers.clone(),
            ports.runtime.clone(),
            setup.sealing.clone(),
            allowances,
        )?);
        let keys = Arc::new(PatientKeys {
            shares: Arc::new(crate::shares::Shares::new(config.sites.len(), ports.runtime.clone())),
            store: store.clone(),
            ledger: ledger.clone(),
            clock: clock.clone(),
            pruned: pruned.clone(),
            evaluator: evaluator.clone(),
            peers: ports.peers.clone(),
            runtime: ports.runtime.clone(),
            budget: budget.clone(),
            cooldowns: Default::default(),
            share_cooldowns: Default::default(),
            recent: Default::default(),
        });
        let policy = Arc::new(Policy {
            documents: documents.clone(),
            default_rules: setup.rules.clone(),
            local_rules: setup.local_rules.clone(),
            loaded: Default::default(),
        });
        let classifier =
            Classifier { catalogue: catalogue.clone(), store: store.clone(), cached_rules: Default::default() };
        let deliveries = Deliveries::new(&clock);
        let completeness =
            Completeness::new(commands.clone(), ledger.clone(), store.clone(), &ports.runtime, &ports.peers);
        Ok(Self {
            completeness: Arc::new(completeness),
            shares: keys.shares.clone(),
            dealer: KeyDealer::new(ledger.clone(), commands.clone(), setup.sealing.clone(), ports.runtime.clone()),
            encounters: Arc::new(EncounterBook::open(store.clone(), clock.clone())?),
            cases: Arc::new(Cases::new(config.clone(), store.clone(), clock.clone(), ledger.clone())),
            assignments: Arc::new(Assignments {
                config: config.clone(),
                store: store.clone(),
                clock: clock.clone(),
                updating: Default::default(),
            }),
            consultations: Arc::new(CaseBook::open(store.clone(), clock.wall().0 as u32)?),
            results: Arc::new(ResultQueue::open(store.clone(), &deliveries)?),
            deliveries,
            config,
            catalogue,
            store,
            clock,
            ledger,
            changes,
            pruned,
            commands,
            evaluator,
            budget,
            keys,
            documents,
            policy,
            classifier: Arc::new(classifier),
            ports,
        })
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
            config: base.config.clone(),
            merges: Default::default(),
            identities: identities.clone(),
            links: links.clone(),
            reconciler: reconciler.clone(),
            registrations: registrations.clone(),
            catalogue: base.catalogue.clone(),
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
    pub(super) fn new(
        base: &Base,
        identity: &IdentityServices,
        registrations: &Arc<Registrations>,
        audit: &Arc<Audit>,
    ) -> Self {
        let restore = Arc::new(RestoreCheck {
            registrations: registrations.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            state: Default::default(),
        });
        let registrar = Arc::new(Registrar {
            completeness: base.completeness.clone(),
            config: base.config.clone(),
            registrations: registrations.clone(),
            restore: restore.clone(),
            classifier: base.classifier.clone(),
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
            audit: audit.clone(),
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
            staged: Default::default(),
            staged_keys: Default::default(),
            unwritten: Default::default(),
        });
        let unreadable = Arc::new(UnreadableRecords::default());
        let looks = Arc::new(LookBook {
            encounters: base.encounters.clone(),
            store: base.store.clone(),
            clock: base.clock.clone(),
            updating: Default::default(),
        });
        let gate = LookupGate {
            looks,
            judge: Default::default(),
            policy: base.policy.clone(),
            encounters: base.encounters.clone(),
            input: identity.input.clone(),
            log: log.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
        };
        let persons = Arc::new(Persons {
            gate,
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
    pub(super) fn new(base: &Base, identity: &IdentityServices, lookups: &LookupServices, audit: &Arc<Audit>) -> Self {
        let records = Arc::new(ConsentRecords::new(base.store.clone(), base.ledger.clone()));
        let deadlines = Arc::new(Deadlines::new(base.store.clone(), base.ledger.clone()));
        let recorder = Arc::new(Recorder {
            audit: audit.clone(),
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
            audit: audit.clone(),
            config: base.config.clone(),
            input: identity.input.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            last_redemption: Default::default(),
        });
        let consents = Arc::new(Consents {
            catalogue: base.catalogue.clone(),
            audit: audit.clone(),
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

pub struct UserServices {
    pub audit: Arc<Audit>,
    pub accounts: Arc<Accounts>,
    pub sign_in: SignIn,
    pub tokens: Tokens,
}

impl UserServices {
    pub(super) fn open(base: &Base, disclosure: &DisclosureServices) -> Result<Self> {
        let audit = disclosure.retrieval.audit.clone();
        let accounts = Arc::new(Accounts::open(
            base.config.clone(),
            base.shares.clone(),
            base.store.clone(),
            audit.clone(),
            base.changes.clone(),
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
