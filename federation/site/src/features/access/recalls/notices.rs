//! Receives recalls: closes the working copy, and keeps a notice until somebody acknowledges it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::Message;
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use crate::catalogue::copies::{self, CopyId};
use crate::catalogue::{Catalogue, outside};
use crate::clock::Clock;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::disclosure::{Holder, RECEIVED_DISCLOSURES, Received, SIGNED_RECEIPTS, WorkingCopies};
use crate::features::messages::MessageHandler;
use crate::features::provenance::{Cause, Position, Recall};
use crate::features::validity::COPY_RECALLS;
use crate::store::moving::{ARRIVALS, moves};
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Store, tables};
use crate::{Caller, Result, message};

/// Users of one notice, and recalled disclosures of one copy. One that this node has signed for is always recorded.
const OF_STUDY_MAX: usize = 4_096;

/// A copy's recalled disclosures, each with its cause and with the positions that it is limited to, if any.
type Recalled = BTreeMap<DisclosureId, (Cause, Vec<Position>)>;

tables! {
    /// Notice ID: the recall of another hospital's study, and the users who had fetched it.
    RECALL_NOTICES: Table<str, Notice> {
        number: Prefix::RecallNotices, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Patient,
        restore: Removal, correction: Kept, deletion: When("it is acknowledged"),
    }
}

moves! {
    find [RECALL_NOTICES] |packer, _: &SiteId| {
        packer.scan(&RECALL_NOTICES, |it| (&it.site, it.id.clone()))?;
    }
}

/// The recalls of one study for one cause. The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Notice {
    pub id: String,
    pub site: SiteId,
    pub at: UnixMillis,
    pub recall: Recall,
    /// For whom the study was fetched, if its copy was still here.
    pub patient: Vec<Identifier>,
    pub users: BTreeSet<String>,
    /// The study was sent to a device, which no recall reaches.
    pub is_exported: bool,
}

impl Notice {
    fn is_for(&self, caller: &Caller) -> bool {
        let is_private = self.recall.label.is_private && caller.is_confined;
        caller.may_see(self.site.as_str()) && (!is_private || self.users.contains(&caller.user))
    }
}

pub struct RecallNotices {
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) clock: Arc<Clock>,
}

impl RecallNotices {
    pub fn open_count(&self) -> Result<usize> {
        RECALL_NOTICES.count(&self.store)
    }

    /// Newest first.
    pub async fn list(&self, caller: &Caller) -> Result<Vec<Notice>> {
        let mut notices = RECALL_NOTICES.select(&self.store, |it| it.is_for(caller))?;
        notices.sort_by_key(|it| Reverse(it.at));
        if !notices.is_empty() {
            self.audit.record_access(caller, Action::AlertList, Concerning::Nobody, "recalls".into()).await?;
            let patients = notices.iter().map(|it| Concerning::Identifiers(it.patient.clone())).collect();
            self.audit.record_listed(caller, "recalls", patients).await?;
        }
        Ok(notices)
    }

    /// Deletes a notice, unless a colleague has already. The audit trail keeps who did.
    pub async fn acknowledge(&self, caller: &Caller, id: &str) -> Result<()> {
        caller.assertion()?;
        let notice = RECALL_NOTICES.get(&self.store, id.trim())?;
        let Some(Notice { id, site, recall, patient, .. }) = notice.filter(|it| it.is_for(caller)) else {
            return Ok(());
        };
        let detail =
            message!("recall of {} by {}: {}", recall.study.study_uid, recall.study.site, <&str>::from(recall.cause));
        let (caller, about) = (Caller { site, ..caller.clone() }, Concerning::Identifiers(patient));
        let mut batch = self.audit.batch_about(&caller, Action::AlertAcknowledged, &about, &detail)?;
        RECALL_NOTICES.delete(&self.store, &mut batch, &id);
        let ticket = self.store.submit(batch)?;
        self.store.wakeups.announce(Audience::Site(&caller.site), &[Topic::Recalls]);
        self.audit.durable(ticket).await
    }

    /// Takes the patient's name off a study's open notices. They stay, because a doctor may still have to act.
    fn remove_names(&self, batch: &mut Batch, Recall { study, .. }: &Recall) -> Result<()> {
        for mut it in RECALL_NOTICES.all(&self.store)? {
            if (&it.recall.study.site, &it.recall.study.study_uid) == (&study.site, &study.study_uid) {
                it.recall.label.redact();
                RECALL_NOTICES.put(&self.store, batch, &it.id, &it);
            }
        }
        Ok(())
    }

    fn notice_id(&self, site: &SiteId, recall: &Recall, cause: Cause) -> String {
        let subject = encode(&(site, &recall.study.site, &recall.study.study_uid, cause, &recall.label));
        format!("{:016x}", self.store.vault().name_hash(&subject))
    }

    /// The open notice that a recall joins. An undone merge both unlinks and withdraws a study, in either order. They
    /// share the notice of the unlink, which says that the study may be another person's.
    fn notice_to_join(&self, batch: &mut Batch, site: &SiteId, recall: &mut Recall) -> Result<Option<Notice>> {
        let open = |cause| RECALL_NOTICES.get(&self.store, &self.notice_id(site, recall, cause));
        Ok(match (recall.cause, open(Cause::Unlinked)?) {
            (Cause::Withdrawn, Some(unlinked)) => {
                recall.cause = Cause::Unlinked;
                Some(unlinked)
            }
            (Cause::Unlinked, None) => {
                open(Cause::Withdrawn)?.inspect(|it| RECALL_NOTICES.delete(&self.store, batch, &it.id))
            }
            (cause, _) => open(cause)?,
        })
    }

    /// Lets a correction close the site's earlier disclosures of the copy too, whose own recalls may be held up.
    ///
    /// The copy need not rest on the holder's latest disclosure: that may have been of the reports alone, or a transfer
    /// that never got here. A disclosure that is known to be later than the recalled one stands.
    fn close_earlier(&self, recalled: &mut Recalled, copy: &CopyId, site: &SiteId, recall: &Recall) -> Result<()> {
        let cause = match recall.cause {
            // They concern only the recalled disclosure's user and purpose.
            Cause::Restricted | Cause::Unconfirmed => return Ok(()),
            // An earlier disclosure may have rested on other links.
            Cause::Unlinked => Cause::InDoubt,
            cause => cause,
        };
        let Some(record) = copies::copy(self.catalogue.view(), copy)? else { return Ok(()) };
        let named = RECEIVED_DISCLOSURES.get(&self.store, &recall.disclosure)?;
        let is_known_to_stand = |other: Received| {
            let is_recallable = other.request.requester_site == *site && Holder::is_watched(&other.request);
            let is_later = named.as_ref().is_some_and(|named| other.request.created > named.request.created);
            is_later || !is_recallable
        };
        for id in record.authorisations.iter().map(|authorisation| authorisation.disclosure) {
            let is_closed = recalled.get(&id).is_some_and(|(_, only_for)| only_for.is_empty());
            if id == recall.disclosure || is_closed {
                continue;
            }
            // A crash can separate an authorisation from its record. Closing it costs only a new fetch.
            if !RECEIVED_DISCLOSURES.get(&self.store, &id)?.is_some_and(is_known_to_stand) {
                recalled.insert(id, (cause, Vec::new()));
            }
        }
        Ok(())
    }

    fn put_notice(&self, batch: &mut Batch, site: &SiteId, mut recall: Recall, patient: Vec<Identifier>) -> Result<()> {
        let known = self.notice_to_join(batch, site, &mut recall)?;
        let id = self.notice_id(site, &recall, recall.cause);
        let (mut users, earlier) = known.map(|it| (it.users, it.patient)).unwrap_or_default();
        users.extend((users.len() < OF_STUDY_MAX).then(|| recall.user.to_string()));
        let patient = if earlier.is_empty() { patient } else { earlier };
        let is_exported = outside::is_study(self.catalogue.view(), recall.study.study_uid.as_str())?;
        let mut notice = Notice { id, site: site.clone(), at: self.clock.now(), recall, patient, users, is_exported };
        RECALL_NOTICES.put(&self.store, batch, &notice.id, &notice);
        // No erasure reaches the journal.
        notice.recall.label.redact();
        RECALL_NOTICES.journal_as(&self.store, batch, &notice.id, &notice);
        Ok(())
    }
}

impl MessageHandler for RecallNotices {
    fn receive(&self, message: &Message, mut batch: Batch) -> Result<bool> {
        let Some(recall) = Recall::from_bytes(&message.body).ok().filter(|it| it.study.site == message.from) else {
            return Ok(false);
        };
        let copy =
            CopyId { holder: message.from.clone(), record: recall.study.record, revision: recall.study.revision };
        let _listing = crate::lock(&self.copies.origins.listing);
        let is_here = self.copies.is_here_or_requested(recall.study.study_uid.as_str(), &copy)?;
        let mut recalled = self.copies.origins.recalls(&copy)?;
        // Recalls that are repeated after a restore may come out of order, and must not reopen the copy to anybody.
        let would_reopen =
            !recall.only_for.is_empty() && recalled.get(&recall.disclosure).is_some_and(|it| it.1.is_empty());
        // The notice of the unlink may be acknowledged already.
        let is_told = recall.cause == Cause::Withdrawn
            && recalled.get(&recall.disclosure).is_some_and(|it| it.0 == Cause::Unlinked);
        let receipt = SIGNED_RECEIPTS.get(&self.store, &(recall.disclosure, false))?;
        let has_room = recalled.len() < OF_STUDY_MAX || receipt.is_some() || recalled.contains_key(&recall.disclosure);
        if is_here && !would_reopen && recall.cause != Cause::Unconfirmed && has_room {
            recalled.insert(recall.disclosure, (recall.cause, recall.only_for.clone()));
            self.close_earlier(&mut recalled, &copy, &message.to, &recall)?;
            COPY_RECALLS.put(&self.store, &mut batch, &copy, &recalled);
        }
        // A restore or a move may have taken both the copy and the receipt of a study that doctors have seen.
        let may_be_lost = self.store.restored().is_some() || ARRIVALS.contains(&self.store, &message.to)?;
        let was_received =
            is_here || receipt.map_or(may_be_lost, |it| it.receipt.commitment == recall.study.commitment);
        let mut audience = Audience::Site(&message.to);
        if recall.cause == Cause::Restricted && recall.only_for.is_empty() {
            audience = Audience::Everybody;
            self.remove_names(&mut batch, &recall)?;
            Received::remove_name(&self.store, &mut batch, &recall)?;
        }
        // A doubt or a withdrawal may be all that is told of a wrong link.
        if was_received && matches!(recall.cause, Cause::Unlinked | Cause::InDoubt | Cause::Withdrawn) {
            self.audit.log.note_unlinked(&mut batch, &message.to, &message.from)?;
        }
        // That warning is sent with the disclosure, and may overtake it.
        if (was_received || recall.cause == Cause::Unconfirmed) && recall.cause != Cause::Restricted && !is_told {
            self.put_notice(&mut batch, &message.to, recall, self.copies.origins.fetchers.identifiers(&copy)?)?;
        }
        self.store.submit(batch)?;
        self.store.wakeups.announce(audience, &[Topic::Recalls]);
        Ok(true)
    }
}
