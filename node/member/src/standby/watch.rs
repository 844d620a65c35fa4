//! The primary's view of its standbys. Each duration is measured on one machine, so the clocks need not agree.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use futures::future::try_join_all;
use tessera_api::standby::StandbyStatus;
use tessera_api::{Error, Result};
use tessera_base::config::OffSiteConfig;
use tessera_base::exposition::Exposition;
use tessera_base::home::remove_if_there;
use tessera_base::{locked, say};
use tessera_site::finding::Finding;
use tessera_site::message;

use super::folder::{FORMER, Folder};
use super::follower::{RECORDS_LAG_MAX_S, lagging};
use super::last_written::STATUS_INTERVAL;
use super::mailbox::{self, ANSWER, CHALLENGE, DRILL, Mailbox, REPORT, Report};
use crate::backup::repository::Repository;
use crate::member::Member;
use crate::off_site;

/// Well within the time for which a promotion waits for an answer.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
const SILENCE_MAX_S: u64 = 120;
const STANDBYS_MAX: usize = 16;

struct Seen {
    report: Report,
    at: Instant,
    /// The first report that this process reads may be of any age.
    is_dated: bool,
    /// How far this node's log was beyond the report when it came, by this node's clock.
    shipped_ahead_s: u64,
    awaits_drill: bool,
}

impl Seen {
    /// `copy_lags` are those of the copy's records and images.
    fn status(&self, silence: Duration, copy_lags: [u64; 2]) -> StandbyStatus {
        let (mut status, seconds) = (self.report.status.clone(), silence.as_secs());
        // A standby that reads a stale mount believes that it is current.
        let unnoticed = Some(self.shipped_ahead_s).filter(|it| *it > RECORDS_LAG_MAX_S).unwrap_or(0);
        let is_misled = unnoticed > 0 && status.records_behind_seconds.is_some_and(|it| it <= RECORDS_LAG_MAX_S);
        let overdue = if silence > 2 * STATUS_INTERVAL { seconds } else { 0 };
        for (lag, of_copy) in
            [&mut status.records_behind_seconds, &mut status.images_behind_seconds].into_iter().zip(copy_lags)
        {
            *lag = lag.filter(|_| self.is_dated).map(|it| it.max(unnoticed) + overdue.max(of_copy));
        }
        (status.silent_seconds, status.is_drilling) = (seconds, status.is_drilling || self.awaits_drill);
        let mut found = Vec::from_iter(is_misled.then(|| lagging(message!("the standby's records are behind"))));
        if self.report.version != env!("CARGO_PKG_VERSION") {
            let says = message!("the standby runs release {}", self.report.version);
            found.push(Finding::warning("standby.version", says).remedy("install the same release on both machines"));
        }
        if status.drill.as_ref().is_some_and(|it| !it.has_passed) {
            let remedy = "correct what the drill found, and repeat it";
            found.push(Finding::warning("standby.drill", "the standby's last drill failed").remedy(remedy));
        }
        if seconds > SILENCE_MAX_S {
            let remedy = message!("check it and the copy, or retire it with `tessera standby forget {}`", status.name);
            let says = message!("the standby has not reported for {seconds} s");
            (status.findings, found) = (Vec::new(), vec![Finding::warning("standby.silent", says).remedy(remedy)]);
        }
        status.findings.extend(found.into_iter().map(Into::into));
        status
    }
}

pub struct Watch {
    member: Arc<Member>,
    /// By the standby's name and the copy's.
    seen: Mutex<BTreeMap<(String, String), Seen>>,
}

impl Watch {
    pub fn new(member: Arc<Member>) -> Arc<Self> {
        Arc::new(Self { member, seen: Mutex::default() })
    }

    pub async fn run(self: Arc<Self>) -> anyhow::Result<()> {
        let mut copies = self.member.config.off_site.clone();
        copies.retain(|it| it.partner.is_none());
        let watches = Vec::from_iter(copies.into_iter().map(|it| self.clone().watch(it)));
        try_join_all(watches).await.map(drop)
    }

    /// The copy's own findings report an outage, and its standbys fall silent.
    async fn watch(self: Arc<Self>, copy: OffSiteConfig) -> anyhow::Result<()> {
        let mut open: Option<Repository> = None;
        loop {
            let (this, copy) = (self.clone(), copy.clone());
            let poll = move || {
                let repository = open.map_or_else(|| off_site::open(&this.member, &copy), Ok)?;
                this.poll(&copy.name, &repository).map(|()| repository)
            };
            open = tokio::task::spawn_blocking(poll).await?.ok();
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn poll(&self, copy: &str, repository: &Repository) -> anyhow::Result<()> {
        let folder = Folder::of(&self.member.home);
        if let Some((own, _)) = folder.read::<(String, String)>(FORMER).ok().filter(|it| it.1 == copy) {
            Mailbox { repository, standby: &own }.clear()?;
            remove_if_there(&folder.path(FORMER))?;
        }
        let objects = mailbox::list(repository)?;
        let having =
            |kind: &str| Vec::from_iter(objects.iter().filter_map(|it| it.strip_suffix(kind)).take(STANDBYS_MAX));
        for standby in having(CHALLENGE) {
            let mailbox = Mailbox { repository, standby };
            let challenge = mailbox.get::<u64>(CHALLENGE)?;
            mailbox.delete(CHALLENGE)?;
            mailbox.put(ANSWER, &challenge)?;
        }
        let standbys = having(REPORT);
        locked(&self.seen).retain(|(name, of), _| of != copy || standbys.contains(&name.as_str()));
        for standby in standbys {
            let mailbox = Mailbox { repository, standby };
            let Some(report) = mailbox.get::<Report>(REPORT)? else { continue };
            let shipped_ms = self.member.copies.position(copy).map_or(0, |it| it.until_ms);
            let (mut seen, key) = (locked(&self.seen), (standby.to_owned(), copy.to_owned()));
            let before = seen.get(&key);
            if before.is_none_or(|it| it.report.nonce != report.nonce) {
                let awaits_drill = before.is_some_and(|it| it.awaits_drill && it.report.drills == report.drills);
                let is_dated = before.is_some();
                let shipped_ahead_s = if is_dated { shipped_ms.saturating_sub(report.until_ms) / 1000 } else { 0 };
                seen.insert(key, Seen { report, at: Instant::now(), is_dated, shipped_ahead_s, awaits_drill });
            }
        }
        Ok(())
    }

    /// Sends no request.
    pub fn list(&self) -> Vec<StandbyStatus> {
        let seen = locked(&self.seen);
        let copies = if seen.is_empty() { Vec::new() } else { off_site::status(&self.member) };
        let lags = |name: &String| {
            let copy = copies.iter().find(|it| it.name == *name);
            copy.map_or([0, 0], |it| [it.records_behind_seconds, it.unprotected_seconds])
        };
        seen.iter().map(|((_, copy), it)| it.status(it.at.elapsed(), lags(copy))).collect()
    }

    /// They are warnings here, because the primary's work goes on.
    pub fn findings(standbys: &[StandbyStatus]) -> Vec<Finding> {
        let codes = [
            "standby.silent",
            "standby.behind",
            "standby.failing",
            "standby.gap",
            "standby.drill",
            "standby.went_back",
            "standby.kept",
        ];
        let all = standbys.iter().flat_map(|standby| standby.findings.iter().map(move |it| (&standby.name, it)));
        let findings = all.map(|(name, it)| {
            let code = codes.into_iter().find(|code| *code == it.code).unwrap_or(super::UNREADY);
            Finding::warning(code, message!("standby {name}: {}", it.text))
        });
        findings.collect()
    }

    fn send(&self, standby: &str, send: fn(&Mailbox) -> anyhow::Result<()>) -> Result<()> {
        let follows = |copy: &&OffSiteConfig| locked(&self.seen).contains_key(&(standby.to_owned(), copy.name.clone()));
        let copies = Vec::from_iter(self.member.config.off_site.iter().filter(follows));
        if copies.is_empty() {
            return Err(Error::refused(message!(
                "no standby {standby} has reported; `tessera standby status` lists them"
            )));
        }
        let sent = copies
            .into_iter()
            .try_for_each(|it| send(&Mailbox { repository: &off_site::open(&self.member, it)?, standby }));
        sent.map_err(|error| Error::refused(message!("cannot write to the copy ({})", say::coded(&error))))
    }

    /// Blocks for the copy.
    pub fn request_drill(&self, standby: &str) -> Result<()> {
        self.send(standby, |it| it.put(DRILL, &()))?;
        locked(&self.seen).iter_mut().filter(|it| it.0.0 == standby).for_each(|it| it.1.awaits_drill = true);
        Ok(())
    }

    /// Blocks for the copy.
    pub fn forget(&self, standby: &str) -> Result<()> {
        self.send(standby, |it| it.clear())?;
        locked(&self.seen).retain(|(name, _), _| name != standby);
        Ok(())
    }
}

pub fn write_metrics(standbys: &[StandbyStatus], out: &mut Exposition) {
    if standbys.is_empty() {
        return;
    }
    let mut gauge = |name: &str, help: &str, value: fn(&StandbyStatus) -> Option<u64>| {
        let values = BTreeMap::from_iter(standbys.iter().filter_map(|it| Some((&it.name, value(it)?))));
        out.by("standby", name, help, values);
    };
    gauge("standby_records_behind_seconds", "How far a standby's records are behind.", |it| it.records_behind_seconds);
    gauge("standby_images_behind_seconds", "How far a standby's images are behind.", |it| it.images_behind_seconds);
    gauge("standby_silent_seconds", "Time since a standby's last report.", |it| Some(it.silent_seconds));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_includes_the_copy_silence_and_what_the_standby_does_not_notice() {
        for (is_dated, silence, shipped_ahead_s, lag, code) in [
            (true, 4, 60, Some(3), None),
            (false, 4, 0, None, None),
            (true, 60, 0, Some(61), None),
            (true, 500, 0, Some(501), Some("standby.silent")),
            (false, 500, 0, None, Some("standby.silent")),
            (true, 4, 900, Some(902), Some("standby.behind")),
        ] {
            let mut report = Report { version: env!("CARGO_PKG_VERSION").into(), ..Report::default() };
            report.status.records_behind_seconds = Some(1);
            let seen = Seen { report, at: Instant::now(), is_dated, shipped_ahead_s, awaits_drill: false };
            let status = seen.status(Duration::from_secs(silence), [2, 9]);
            assert_eq!((status.records_behind_seconds, status.images_behind_seconds), (lag, None));
            assert_eq!(Watch::findings(&[status]).first().map(|it| it.code), code);
        }
    }
}
