//! Says what a join has carried over and what it has not, and takes the operator's decision about the rest.

use std::collections::BTreeMap;

use tessera_clinical::Day;
use tessera_consensus::kernel;

use super::Joining;
use crate::catalogue::quarantine::Justification;
use crate::features::audit::Action;
use crate::features::former::{
    CARRIED_DENIALS, Counts, FORMER_FEDERATIONS, FORMER_SITES, FormerFederation, FormerSite, carried_rules,
};
use crate::features::policy::PolicyDocument;
use crate::text::Message;
use crate::{Caller, Result, message};

fn unread_warning(former: &FormerFederation) -> Message {
    let (id, Counts { unread, held, .. }) = (former.id.short(), former.counts);
    match former.known_until {
        _ if former.is_unread() => message!(
            "the denials of the former federation {id} are being carried over. Until then nothing is registered, and \
             patients are shared only in emergencies. Keep the node running; after a day, see its log"
        ),
        None => message!(
            "the ledger of the former federation {id} is missing or damaged, so its patients are shared \
                 only in emergencies. Copy its folder under `federation` from a backup and restart, or enter \
                 their opt-outs again and run `tessera restrictions carried --accept`"
        ),
        Some(_) if former.holds_everybody => message!(
            "the keys for {unread} possible denials in the former federation {id} are lost, so all \
                 patients are shared only in emergencies. Check the opt-outs with the desk, then run `tessera \
                 restrictions carried --accept`"
        ),
        Some(_) => message!(
            "{unread} possible denials in the former federation {id} could not be read, so the studies \
                 under {held} identifiers are shared only in emergencies. Ask its hospitals for the opt-outs \
                 of your patients, enter them, and run `tessera restrictions carried --accept`"
        ),
    }
}

impl Joining {
    /// What was carried over. [`Self::warnings`] has what was not.
    pub fn report(&self) -> Result<Vec<Message>> {
        let mut lines = Vec::new();
        // A new node works alone, in a federation of its own, where no other hospital can decide anything.
        let own = self.config.site_ids();
        let had_others = !FORMER_SITES.select(&self.store, |it| !own.contains(&it.id))?.is_empty();
        let is_news = |it: &FormerFederation| {
            (had_others && !it.is_earlier_join) || it.counts != Counts::default() || it.known_until.is_none()
        };
        for former in FORMER_FEDERATIONS.select(&self.store, |it| !it.is_unread() && is_news(it))? {
            let id = former.id.short();
            let Counts { own_denials, foreign_denials, withdrawals, erasures, unread, .. } = former.counts;
            lines.push(message!(
                "carried over from federation {id}: {own_denials} opt-outs and denials of this node, \
                 {foreign_denials} of other hospitals, {withdrawals} withdrawn grants and {erasures} further \
                 erasures"
            ));
            if let Some(day) = former.known_until.filter(|_| had_others).map(|at| Day::at(at.0, 0)) {
                lines.push(message!(
                    "its ledger was read up to {day} (UTC). Later decisions at other hospitals are unknown"
                ));
            } else if former.is_earlier_join && former.known_until.is_none() {
                lines.push(message!("its ledger is missing, so opt-outs that were not entered again may not apply"));
            }
            if former.is_earlier_join && unread > 0 && !former.holds_everybody {
                lines.push(message!("{unread} possible denials there could not be read, and do not apply here"));
            }
            if former.is_accepted {
                lines.push(message!(
                    "an operator decided to share although not all denials of federation {id} could be read"
                ));
            }
        }
        for site in self.config.site_ids() {
            let published = self.policy.documents.in_force(&PolicyDocument::SiteRules.subject(&site))?;
            if published.is_none() && carried_rules(&self.store, &site)?.is_some() {
                lines.push(message!(
                    "the access rules of {site} from a former federation apply until it publishes new ones"
                ));
            }
        }
        Ok(lines)
    }

    pub fn warnings(&self) -> Result<Vec<Message>> {
        let open = FORMER_FEDERATIONS.select(&self.store, FormerFederation::awaits_decision)?;
        let mut warnings = Vec::from_iter(open.iter().map(unread_warning));
        for (name, FormerSite { id: site, .. }) in self.namesakes()? {
            warnings.push(message!(
                "the site ID {site} meant {name} in a former federation, so cases and messages are not \
                 exchanged with the hospital that has it now. Have it join under another ID, or end the \
                 earlier cases, referrals and projects and run `tessera restrictions carried --accept`"
            ));
        }
        let waiting = CARRIED_DENIALS.count(&self.store)?;
        let has_joined = FORMER_FEDERATIONS.all(&self.store)?.iter().any(|it| !it.is_earlier_join);
        if waiting > 0 && has_joined && !self.ledger.is_observer() {
            warnings.push(message!(
                "{waiting} carried denials apply here, and are not in the new ledger yet. The studies of \
                 their patients are registered after them. If the number does not fall, check the admission \
                 and the lookup budget"
            ));
        }
        Ok(warnings)
    }

    /// The site IDs that have changed hands, each with its former name and its present hospital.
    fn namesakes(&self) -> Result<Vec<(String, FormerSite)>> {
        let mut former = BTreeMap::from_iter(FORMER_SITES.all(&self.store)?.into_iter().map(|it| (it.id.clone(), it)));
        let nodes = if former.is_empty() { Vec::new() } else { kernel::nodes(self.ledger.state())? };
        let mut found = Vec::new();
        for node in nodes.iter().filter(|it| it.is_active()) {
            for site in node.sites() {
                if let Some(old) = former.remove(&site.id).filter(|it| !it.is_at(node)) {
                    let (legal_name, sealing) = (site.legal_name.clone(), node.keys.sealing);
                    found.push((old.legal_name.clone(), FormerSite { legal_name, sealing, ..old }));
                }
            }
        }
        Ok(found)
    }

    /// The caller has dealt with the present warnings, so what they hold back is shared. Carried denials stay.
    pub async fn accept(&self, caller: &Caller, reason: &str) -> Result<()> {
        let reason = Justification::new(&caller.user, reason)?.reason;
        let detail = message!("accepted what a join could not carry over: {reason}");
        let mut batch = self.audit.batch(caller, Action::MembershipChanged, detail)?;
        for mut former in FORMER_FEDERATIONS.select(&self.store, |it| it.awaits_decision() && !it.is_unread())? {
            former.is_accepted = true;
            FORMER_FEDERATIONS.put(&self.store, &mut batch, &former.id, &former);
        }
        for (_, site) in self.namesakes()? {
            FORMER_SITES.put(&self.store, &mut batch, &site.id, &site);
        }
        let ticket = self.store.submit(batch)?;
        self.changes.local_change();
        self.audit.durable(ticket).await
    }
}
