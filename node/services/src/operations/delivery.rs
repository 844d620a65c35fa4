//! Undelivered messages and unfinished reconciliation, as a list and as status warnings.

use std::collections::{BTreeMap, BTreeSet};

use tessera_api::Result;
use tessera_api::delivery::{AwaitedSite, Deliveries, DeliveryApi, DeliveryQueue, MessageTopic, UndeliveredMessage};
use tessera_base::time::rfc3339;
use tessera_federation::MessageId;
use tessera_federation::wire::v2::Topic;
use tessera_site::features::consultation::referrals::wire::{REFERRAL, REFERRAL_FIGURES, REFERRAL_SCREENING};
use tessera_site::features::messages::{Failure, Undelivered};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::{Operations, joined};

/// Sites that a warning names.
const NAMED_MAX: usize = 10;

impl DeliveryApi for Operations {
    fn deliveries(&self) -> Result<Deliveries> {
        let (messages, ledger, mut seen) = (&self.site.exchange.messages, &self.site.base.ledger, BTreeSet::new());
        let mut all = self.answer(messages.undelivered())?;
        all.retain(|it| {
            seen.insert((it.message.recipient().clone(), it.message.topic(), it.message.about, it.failure))
        });
        let shown = |Undelivered { message, failure, .. }| UndeliveredMessage {
            site: message.recipient().to_string(),
            site_name: ledger.site_name(message.recipient()),
            topic: match message.topic() {
                Topic::CONSULTATION => MessageTopic::Consultation,
                Topic::ATTACHMENT => MessageTopic::Attachment,
                Topic::PEER_REVIEW | tessera_site::features::peer_review::REPORT_SCORE => MessageTopic::PeerReview,
                Topic::RECALL => MessageTopic::Recall,
                REFERRAL | REFERRAL_FIGURES | REFERRAL_SCREENING => MessageTopic::Referral,
                tessera_site::features::committee::QUALITY_REPORT => MessageTopic::QualityReport,
                _ => MessageTopic::Reconciliation,
            },
            about: MessageId::from_bytes(message.about).to_string(),
            since: rfc3339(message.since.0),
            cause: failure.into(),
        };
        let awaited = self.answer(messages.unanswered())?.into_iter();
        let awaited = awaited.map(|(site, old_release)| AwaitedSite {
            site: site.to_string(),
            site_name: ledger.site_name(&site),
            old_release,
        });
        Ok(Deliveries { undelivered: all.into_iter().map(shown).collect(), awaited: awaited.collect() })
    }
}

impl Operations {
    pub(crate) fn delivery_queues(&self) -> anyhow::Result<Vec<DeliveryQueue>> {
        let all = self.site.base.deliveries.status()?.into_iter();
        let shown = all.filter(|it| it.waiting > 0 || it.expired > 0).map(|it| {
            // Nobody here can hasten the report of a look, which waits for as long as its holder is away or outdated.
            let is_harmless =
                it.name == "looks" || (it.name == "messages" && self.site.exchange.messages.only_await_departed()?);
            let mut queue = DeliveryQueue::from(it);
            queue.delay = queue.delay.filter(|_| !is_harmless);
            Ok(queue)
        });
        shown.collect()
    }

    pub fn coded_delivery_warnings(&self) -> anyhow::Result<Vec<Message>> {
        let (exchange, mut failed) = (&self.site.exchange, BTreeMap::<_, BTreeSet<_>>::new());
        let critical = exchange.consultations.book.in_progress().into_iter().filter(|it| it.has_undelivered_finding());
        let mut warnings = Vec::from_iter(critical.map(|it| {
            message!(
                "a critical finding in consultation {} is undelivered; telephone {} now",
                it.id(),
                self.listed_contact(it.state.owner())
            )
        }));
        for it in exchange.messages.undelivered()?.into_iter().filter(|it| it.raises_alert) {
            failed.entry(it.failure).or_default().insert(it.message.recipient().clone());
        }
        warnings.extend(failed.into_iter().map(|(failure, sites)| {
            let why = match failure {
                Failure::Unreachable => "the site cannot be reached",
                Failure::Rejected => "they were rejected, perhaps after a restore there; tell that hospital",
                Failure::OldRelease => "the site must be upgraded first",
            };
            message!(
                "messages to {} are undelivered, and are retried: {why}",
                joined(sites.iter().take(NAMED_MAX).map(|it| self.listed_contact(it)), ", ")
                    + if sites.len() > NAMED_MAX { ", …" } else { "" }
            )
        }));
        warnings.extend(self.delivery_queues()?.iter().filter(|it| it.expired > 0).map(|it| {
            message!(
                "{} items of the queue {} expired undelivered; check their receiver, and see the log",
                it.expired,
                it.name
            )
        }));
        let awaited = exchange.messages.unanswered()?;
        let named = awaited
            .iter()
            .take(NAMED_MAX)
            .map(|(site, is_old)| message!("{site}{}", if *is_old { " (must be upgraded first)" } else { "" }));
        warnings.extend((!awaited.is_empty()).then(|| {
            message!(
                "cases, reviews and recalls may be missing until {} hospitals have sent theirs again: {}",
                awaited.len(),
                Message::join(named, ", ")
            )
        }));
        warnings.extend(exchange.peer_review.unconfirmed_draws()?.iter().map(|seed| {
            message!("reviewers cannot fetch the assignments that came back to this node; repeat the draw with seed {seed:?}, or cancel them")
        }));
        Ok(warnings)
    }

    in_english!(delivery_warnings(&self) -> anyhow::Result<Vec<String>> = coded_delivery_warnings);
}
