//! Reminds a patient once, by a text that names only the hospital.
//!
//! There is no queue, so a text that an examination or a correction overtakes is not sent. A crash at worst repeats one.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tessera_clinical::Day;
use tessera_consensus::wire::encode;

use super::record::{FOLLOW_UPS, REMINDERS};
use super::{FollowUp, FollowUps, Reminder};
use crate::Result;
use crate::retry::retry_on_error;

const INTERVAL: Duration = Duration::from_secs(300);
/// In the federation's time zone.
const HOURS: std::ops::Range<i64> = 9..19;
const ROUND_MAX: usize = 200;

impl FollowUps {
    /// The worker. `send` gets a number and a hospital's name, and returns whether the gateway accepted the text.
    pub async fn run_reminders<F: Future<Output = bool>>(
        self: Arc<Self>,
        send: impl Fn(String, String) -> F,
    ) -> Result<()> {
        self.has_gateway.store(true, Ordering::SeqCst);
        loop {
            self.assessor.runtime.sleep(INTERVAL).await;
            retry_on_error(self.remind(&send).await, "a check")?;
        }
    }

    pub(crate) async fn remind<F: Future<Output = bool>>(
        self: &Arc<Self>,
        send: &impl Fn(String, String) -> F,
    ) -> Result<()> {
        let (now, offset) = (self.assessor.clock.now(), self.assessor.standards.settings()?.value.utc_offset_hours);
        let (today, hour) = (Day::at(now.0, offset), ((now.0 / 3_600_000) as i64 + i64::from(offset)).rem_euclid(24));
        if !HOURS.contains(&hour) || self.store.may_lack_revocations() {
            return Ok(());
        }
        for seen in self.offload(move |this| this.owed(today)).await? {
            // The earlier texts took time.
            if FOLLOW_UPS.get(&self.store, &seen.key())?.as_ref() != Some(&seen) || !self.may_remind(&seen)? {
                continue;
            }
            // Stored first, so that a full disk cannot repeat the text in every round.
            self.note_reminder(&seen, Reminder::Failed(today))?;
            if send(seen.phone.clone(), self.ledger.site_name(&seen.site)).await {
                self.note_reminder(&seen, Reminder::Sent)?;
            }
        }
        Ok(())
    }

    fn note_reminder(&self, seen: &FollowUp, reminder: Reminder) -> Result<()> {
        self.update(seen, |it, _| {
            if it.phone == seen.phone && it.window == seen.window {
                it.reminder = reminder;
            }
            Ok(())
        })
    }

    fn may_remind(&self, it: &FollowUp) -> Result<bool> {
        let Some(source) = self.source_of(it)? else { return Ok(false) };
        Ok(it.covering().is_none()
            && !self.is_unchecked(it)?
            && !self.is_sensitive(&source)?
            && !self.assessor.identities.is_under_review(&source)?)
    }

    /// The index terms of the sites that remind their patients.
    pub(super) fn reminding_sites(&self) -> Result<Vec<Vec<u8>>> {
        let mut terms = Vec::new();
        for site in &self.persons.config.sites {
            let sends = self.settings(&site.id)?.sends_texts && self.ledger.moved_away(&site.id)?.is_none();
            terms.extend(sends.then(|| encode(&site.id)));
        }
        Ok(terms)
    }

    fn owed(&self, today: Day) -> Result<Vec<FollowUp>> {
        let mut owed = Vec::new();
        for found in FOLLOW_UPS.ordered(&self.store, &REMINDERS, self.reminding_sites()?, None)? {
            let (_, it) = found?;
            if it.reminder_day() > Some(today) || owed.len() == ROUND_MAX {
                break;
            }
            if it.window.is_some_and(|window| window.until < today) {
                self.note_reminder(&it, Reminder::Missed)?;
            } else if it.reminder != Reminder::Failed(today) && self.may_remind(&it)? {
                owed.push(it);
            }
        }
        Ok(owed)
    }
}
