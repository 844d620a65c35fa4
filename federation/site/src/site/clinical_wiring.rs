//! Gives the services of recognition, quality control and consultation their handles.

use std::sync::Arc;

use tessera_federation::wire::v2::Topic;

use super::consultation_wiring::consultations;
use super::{Base, DisclosureServices, IdentityServices, LookupServices, UserServices};
use crate::Result;
use crate::features::assessment::{Assessor, Mappings, Published, QualityReview, Standards};
use crate::features::committee::{Committee, QUALITY_REPORT};
use crate::features::consultation::Consultations;
use crate::features::consultation::referrals::Referrals;
use crate::features::consultation::referrals::wire::{REFERRAL, REFERRAL_FIGURES, REFERRAL_SCREENING};
use crate::features::deidentified::Copies;
use crate::features::deidentified::wire::COPY_CLOSED;
use crate::features::follow_ups::{ADVISED, FollowUps};
use crate::features::indicators::LocalCounts;
use crate::features::leases::{Leases, LookReports};
use crate::features::messages::{Inbox, Messages, NODE_RESTORED};
use crate::features::orders::Orders;
use crate::features::peer_review::{PeerReview, REPORT_SCORE, ScoreInbox};
use crate::features::recalls::{RecallNotices, Recalls};
use crate::features::recognition::{Alerts, Decisions, OrderChecks, PromptBook, StudyChanges};
use crate::features::reconciliation::Reconciliation;
use crate::features::registration::Registrations;
use crate::features::research::Research;
use crate::features::teaching::Teaching;

pub struct QualityServices {
    pub standards: Arc<Standards>,
    pub counts: Arc<LocalCounts>,
    pub assessor: Arc<Assessor>,
    pub review: Arc<QualityReview>,
}

impl QualityServices {
    pub(super) fn new(base: &Base, registrations: &Arc<Registrations>, users: &UserServices) -> Self {
        let standards = Arc::new(Standards {
            revocation_lists: Default::default(),
            config: base.config.clone(),
            documents: base.documents.clone(),
            clock: base.clock.clone(),
            loaded: Default::default(),
        });
        let counts = Arc::new(LocalCounts { store: base.store.clone() });
        let mappings = Mappings { config: base.config.clone(), store: base.store.clone(), listing: Default::default() };
        let assessor = Arc::new(Assessor {
            identities: users.audit.identities.clone(),
            standards: standards.clone(),
            mappings: Arc::new(mappings),
            published: Arc::new(Published { ledger: base.ledger.clone(), pruned: base.pruned.clone() }),
            counts: counts.clone(),
            registrations: registrations.clone(),
            classifier: base.classifier.clone(),
            commands: base.commands.clone(),
            catalogue: base.catalogue.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            images: base.ports.images.clone(),
            runtime: base.ports.runtime.clone(),
            scan_restarted: Default::default(),
        });
        let review =
            QualityReview { config: base.config.clone(), assessor: assessor.clone(), audit: users.audit.clone() };
        Self { standards, counts, assessor, review: Arc::new(review) }
    }
}

pub struct RecognitionServices {
    pub book: Arc<PromptBook>,
    pub changes: Arc<StudyChanges>,
    pub checks: Arc<OrderChecks>,
    pub decisions: Decisions,
    pub alerts: Arc<Alerts>,
}

impl RecognitionServices {
    pub(super) fn new(
        base: &Base,
        (identity, lookups): (&IdentityServices, &LookupServices),
        disclosure: &DisclosureServices,
        users: &UserServices,
        quality: &QualityServices,
    ) -> Self {
        let book = Arc::new(PromptBook {
            retracting: Default::default(),
            standards: quality.standards.clone(),
            published: quality.assessor.published.clone(),
            counts: quality.counts.clone(),
            commands: base.commands.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            runtime: base.ports.runtime.clone(),
            updating: Default::default(),
        });
        let checks = Arc::new(OrderChecks {
            is_abandoned: Arc::new(|| false),
            classifier: base.classifier.clone(),
            consents: disclosure.validity.consents.clone(),
            policy: base.policy.clone(),
            completeness: base.completeness.clone(),
            config: base.config.clone(),
            standards: quality.standards.clone(),
            mappings: quality.assessor.mappings.clone(),
            book: book.clone(),
            input: identity.input.clone(),
            persons: lookups.persons.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
        });

        let changes = Arc::new(StudyChanges {
            published: book.published.clone(),
            copies: disclosure.copies.clone(),
            persons: lookups.persons.clone(),
            validity: disclosure.validity.clone(),
        });
        let alerts = Arc::new(Alerts {
            results: base.results.clone(),
            changes: changes.clone(),
            book: book.clone(),
            keys: base.keys.clone(),
            audit: users.audit.clone(),
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            runtime: base.ports.runtime.clone(),
            progress: Default::default(),
            added: Default::default(),
        });
        let decisions = Decisions {
            accounts: users.accounts.clone(),
            book: book.clone(),
            alerts: alerts.clone(),
            results: base.results.clone(),
            standards: quality.standards.clone(),
            copies: disclosure.copies.clone(),
            retrieval: disclosure.retrieval.clone(),
            audit: users.audit.clone(),
            catalogue: base.catalogue.clone(),
            clock: base.clock.clone(),
        };
        Self { book, changes, checks, decisions, alerts }
    }
}

/// The workflows that run over site-to-site messages.
pub struct ExchangeServices {
    pub messages: Arc<Messages>,
    pub research: Arc<Research>,
    pub follow_ups: Arc<FollowUps>,
    pub inbox: Inbox,
    pub copies: Arc<Copies>,
    pub peer_review: Arc<PeerReview>,
    pub consultations: Arc<Consultations>,
    pub committee: Arc<Committee>,
    pub referrals: Arc<Referrals>,
    pub teaching: Arc<Teaching>,
    pub recalls: Arc<Recalls>,
    pub recall_notices: Arc<RecallNotices>,
}

impl ExchangeServices {
    pub(super) fn open(
        base: &Base,
        disclosure: &DisclosureServices,
        users: &UserServices,
        quality: &QualityServices,
        orders: &Arc<Orders>,
    ) -> Result<Self> {
        let messages = Arc::new(Messages::open(base)?);
        let copies = Copies::new(base, &disclosure.holder, &messages);
        let peer_review = peer_review(base, disclosure, users, &messages);
        let consultations =
            Arc::new_cyclic(|all| consultations(all, base, disclosure, users, quality, orders, &messages));
        let research = Research::new(&copies, &users.accounts);
        let lookups = (&disclosure.retrieval.persons, &base.completeness);
        let follow_ups = FollowUps::new((&quality.assessor, orders), lookups, &users.accounts, &messages);
        let (holder, audit) = (disclosure.holder.clone(), users.audit.clone());
        let recalls = Arc::new(Recalls {
            started_ms: base.clock.wall().0,
            swept: Default::default(),
            relinked: Default::default(),
            holder,
            messages: messages.clone(),
            audit: audit.clone(),
        });
        let catalogue = base.catalogue.clone();
        let store = base.store.clone();
        let clock = base.clock.clone();
        let recall_notices =
            Arc::new(RecallNotices { copies: disclosure.copies.clone(), audit, catalogue, store, clock });
        let reconciliation = Reconciliation::new(base, &consultations.exchange, &peer_review, &recalls);
        let referrals = Referrals::new(&consultations, &quality.assessor);
        let teaching = Teaching::new(&copies, &consultations.cases, orders);
        let committee = Committee::new(&consultations.figures, &quality.standards, &base.assignments);
        let inbox = Inbox {
            reconciliation: reconciliation.clone(),
            leases: Leases::new(&disclosure.copies, &messages, LookReports::new(base, &messages, &users.audit)),
            config: base.config.clone(),
            handlers: vec![
                (COPY_CLOSED, copies.clone()),
                (ADVISED, follow_ups.clone()),
                (Topic::PEER_REVIEW, peer_review.clone()),
                (REPORT_SCORE, Arc::new(ScoreInbox(peer_review.clone()))),
                (Topic::CONSULTATION, consultations.exchange.clone()),
                (Topic::ATTACHMENT, consultations.exchange.clone()),
                (REFERRAL, referrals.clone()),
                (REFERRAL_FIGURES, referrals.clone()),
                (REFERRAL_SCREENING, referrals.clone()),
                (Topic::RECALL, recall_notices.clone()),
                (Topic::RESTORED, reconciliation.clone()),
                (NODE_RESTORED, reconciliation.clone()),
                (Topic::RETURNED, reconciliation),
                (QUALITY_REPORT, committee.clone()),
            ],
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            receiving: Default::default(),
        };
        Ok(Self {
            messages,
            inbox,
            copies,
            research,
            follow_ups,
            peer_review,
            consultations,
            committee,
            referrals,
            teaching,
            recalls,
            recall_notices,
        })
    }
}

fn peer_review(
    base: &Base,
    disclosure: &DisclosureServices,
    users: &UserServices,
    messages: &Arc<Messages>,
) -> Arc<PeerReview> {
    Arc::new(PeerReview {
        watched: Default::default(),
        holder: disclosure.holder.clone(),
        assignments: base.assignments.clone(),
        config: base.config.clone(),
        messages: messages.clone(),
        retrieval: disclosure.retrieval.clone(),
        registrations: disclosure.authoriser.registrations.clone(),
        classifier: base.classifier.clone(),
        accounts: users.accounts.clone(),
        audit: users.audit.clone(),
        catalogue: base.catalogue.clone(),
        ledger: base.ledger.clone(),
        changes: base.changes.clone(),
        clock: base.clock.clone(),
        runtime: base.ports.runtime.clone(),
    })
}
