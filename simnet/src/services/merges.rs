//! A hospital merges two people by mistake, hands out films and credentials meanwhile, and undoes the merge.

use std::sync::Arc;

use tessera_site::Result;
use tessera_site::features::film::{
    Desk, IdentityCheck, IssueCredential, IssueFilm, Issued, LinkKind, NewGrant, Portal, Token, Visit,
};
use tessera_site::features::identity::PatientRecord;

use super::Services;
use super::films::{ADDRESS, SETTINGS};
use super::witness::local_id;
use crate::network::Host;
use crate::script::Person;

/// A film or a consent credential, and who truly has it.
#[derive(Clone)]
pub(super) struct Handout {
    pub host: Host,
    pub bearer: Person,
    /// Who is in a film's images.
    pub shows: Option<Person>,
    token: Token,
    code: String,
}

impl Services {
    /// If both have documents, the survivor's replaces the other's.
    pub(super) async fn merge(&self, retired: Person, survivor: Person) -> Result<()> {
        let documents = |person| Vec::from_iter(self.script().has_document(person).then(|| self.named(person)));
        let (local, prior) = (local_id(survivor.patient()), local_id(retired.patient()));
        let (issuer, patient_id) = (local.issuer().to_string(), local.reveal().to_owned());
        let record = PatientRecord { issuer, patient_id, ..PatientRecord::default() };
        let (feed, caller) = (&self.site.feeds.identity, self.caller());
        feed.merge(&caller, (&record, &documents(survivor)), (Some(prior.reveal()), &documents(retired)))
            .await
            .map(drop)
    }

    pub(super) async fn undo_merge(&self, retired: Person) -> Result<()> {
        let patient = local_id(retired.patient()).reveal_command_form();
        match self.site.feeds.merges.undo(&self.caller(), &patient, "two people").await {
            // That code means that it was undone before a crash.
            Err(error) if error.code() != "identity.not_merged" => return Err(error),
            _ => self.note("merge undone"),
        }
        self.witness.progress().undone.insert(retired);
        let merge = self.script().merges().find(|it| it.retired == retired);
        match merge {
            Some(merge) => self.check_correcting_site(merge).await,
            None => Ok(()),
        }
    }

    fn desk(&self) -> Desk {
        self.site.film_desk(Some(SETTINGS))
    }

    fn portal(&self) -> Portal {
        self.site.portal(&self.desk(), Arc::new(|_| true)).expect("the desk has settings")
    }

    fn hand_to(&self, bearer: Person, shows: Option<Person>, Issued { token, code, .. }: Issued) {
        self.witness.progress().handouts.push(Handout { host: self.host, bearer, shows, token, code });
    }

    pub(super) async fn hand_film(&self, bearer: Person, of: Person, study: u8) -> Result<()> {
        let study = self.study(of.study(study)).study_uid().to_string();
        let request = IssueFilm { study, days: None, sensitive_reason: None };
        self.desk().issue_film(&self.caller(), request).await.map(|issued| self.hand_to(bearer, Some(of), issued))
    }

    pub(super) async fn hand_credential(&self, bearer: Person) -> Result<()> {
        let patient = local_id(bearer.patient()).reveal_command_form();
        let request = IssueCredential { patient, identity_check: IdentityCheck::IdCard, note: None, days: None };
        self.desk().issue_credential(&self.caller(), request).await.map(|issued| self.hand_to(bearer, None, issued))
    }

    pub(super) fn handouts(&self, bearer: Person) -> Vec<Handout> {
        let is_theirs = |it: &&Handout| (it.host, it.bearer) == (self.host, bearer);
        self.witness.progress().handouts.iter().filter(is_theirs).cloned().collect()
    }

    pub(super) async fn open_handout(&self, handout: &Handout) -> Result<Visit> {
        let kind = if handout.shows.is_some() { LinkKind::Film } else { LinkKind::Consent };
        Ok(self.portal().sign_in(kind, &handout.token, &handout.code, ADDRESS).await?.0)
    }

    pub(super) async fn grant_by_phone(&self, person: Person, to: Host) -> Result<()> {
        let Some(credential) = self.handouts(person).into_iter().rfind(|it| it.shows.is_none()) else { return Ok(()) };
        let (visit, hospital) =
            (self.open_handout(&credential).await?, self.world.founding.identity(to).site.to_string());
        self.portal().grant(&visit, NewGrant { hospital, purpose: "treatment".into(), days: 30 }).await?;
        self.note("granted by phone");
        Ok(())
    }
}
