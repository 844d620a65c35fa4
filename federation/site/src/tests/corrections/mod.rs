//! Corrections at hospital A, and what was built on the mistake there and elsewhere.

mod aftermath;
mod archives;
mod citations;
mod continuous;
mod contrast;
mod copies;
mod deidentified;
mod doubt;
mod findings;
mod leases;
mod recognition;
mod reconciled;
mod records;
mod renditions;
mod responsible_doctors;
mod restores;
mod results;
mod screens;
mod table;
mod texted_films;

use std::sync::Arc;

use tessera_policy::{Confirmation, ConsentId, Purpose, Role, SensitiveMark, Title};

use super::harness::{A, B, C, CLINIC, EXAMINED, World, examined, identifier, ok, ready};
use crate::catalogue::copies::Closed;
use crate::catalogue::feed::Follower;
use crate::catalogue::{self, Description};
use crate::features::accounts::NewAccount;
use crate::features::break_glass::{Case, OpenCase};
use crate::features::disclosure::FetchStudy;
use crate::features::identity::{Attributes, IdentityAction, IdentityDecision, PatientRecord};
use crate::features::recalls::Cause;
use crate::features::recognition::OrderCheck;
use crate::features::reports::withdrawn_findings::mark_withdrawn_finding;
use crate::features::sensitivity::Class;
use crate::{Caller, Result};

pub(super) use table::siblings_copy_outlasts;

/// A generated resident ID number.
const PERSON: &str = "resident:000000198001010021";
const ROW: &str = "HOSPITAL-A,X,resident,000000198001010021";
const REPORT: &str = "1.2.4.2.1";
/// Somebody else's study under the same patient ID.
const MISFILED: &str = "1.2.8";

fn record(patient_id: &str) -> PatientRecord {
    let (name, sex, birth_date) = ("Phantom^One".into(), "F".into(), "19800101".into());
    PatientRecord { issuer: "HOSPITAL-A".into(), patient_id: patient_id.into(), name, sex, birth_date }
}

fn scan(study: &str, patient_id: &str) -> Description {
    let PatientRecord { issuer, patient_id, name: patient_name, sex, birth_date } = record(patient_id);
    Description { issuer, patient_id, patient_name, sex, birth_date, ..examined(study, 1, "胸部CT平扫") }
}

fn report() -> Description {
    let (sop_class, modality) = ("1.2.840.10008.5.1.4.1.1.88.11".into(), "SR".into());
    let (sop_instance, series) = (REPORT.into(), "1.2.4.2".into());
    Description { sop_class, modality, sop_instance, series, ..scan(EXAMINED, "X") }
}

/// Hospital A has published `EXAMINED`, with its report, under the patient ID X.
struct Scene(World);

impl std::ops::Deref for Scene {
    type Target = World;

    fn deref(&self) -> &World {
        &self.0
    }
}

impl Scene {
    fn new() -> Self {
        Self::of(World::with_study())
    }

    fn of(world: World) -> Self {
        world[A].store_quiet(scan(EXAMINED, "X"));
        world[A].store_quiet(report());
        world.publish(A);
        Self(world)
    }

    /// A row says that X is `PERSON`, who has agreed to hospital B's access.
    fn linked() -> Self {
        let this = Self::new();
        this[A].load_rows(&[ROW]);
        this.agree();
        this
    }

    fn agree(&self) -> ConsentId {
        self.publish(A);
        self.grant(A, &identifier(PERSON))
    }

    /// Merges X into Y, who is `PERSON`.
    fn merge(&self) {
        let (node, documents) = (&self[A], [PERSON.to_owned()]);
        ok(node.feeds.identity.update(&node.caller(), &record("Y"), &documents));
        ok(node.feeds.identity.merge(&node.caller(), (&record("Y"), &documents), (Some("X"), &[])));
        ok(node.orders.update_patient(&node.caller(), "X", &record("Y")));
    }

    /// The correction arrives as DICOM.
    fn correct_report(&self) {
        self[A].store_quiet(Description {
            sop_instance: "1.2.4.2.2".into(),
            series_description: REPORT.into(),
            ..report()
        });
        self.publish(A);
    }

    /// The report's critical finding is withdrawn after signing.
    fn withdraw_finding(&self) {
        mark_withdrawn_finding(&self[A].base.catalogue, REPORT).unwrap();
    }

    fn misfile(&self) {
        self[A].store_quiet(Description { patient_name: "Other^Two".into(), sex: "M".into(), ..scan(MISFILED, "X") });
    }

    fn move_away(&self, study: &str) {
        let (study, patient_id, attributes) = (study.into(), "Z".into(), Attributes::default());
        let action = IdentityAction::Move { study, patient_id, issuer: None, attributes };
        let decision = IdentityDecision { action, reason: "wrong patient".into() };
        ok(self[A].identity.review.decide(&self[A].caller(), decision, Arc::new(drop)));
    }

    fn mark(&self, study: &str) {
        let class = Class { marks: [SensitiveMark::Hiv].into(), ..Class::default() };
        ok(self[A].access.sensitivity.set_override(&self[A].caller(), study, Some(class), "asked"));
    }

    fn account(&self, at: usize, name: &str, role: Role, title: Option<Title>) -> Caller {
        let (name, password) = (name.to_owned(), "长城 correct horse".to_owned().into());
        let account =
            NewAccount { name, display_name: String::new(), site: None, roles: [role].into(), title, password };
        ok(self[at].users.accounts.add(&self[at].caller(), account)).principal.caller()
    }

    /// At hospital B.
    fn fetch(&self, user: &Caller, patient: &str) -> Result<()> {
        let request =
            FetchStudy { patient: patient.into(), study: EXAMINED.into(), purpose: Purpose::Treatment, holder: None };
        let lock = ready(self[B].base.catalogue.lock_study(EXAMINED));
        ready(self[B].disclosure.retrieval.fetch(user, &request, Arc::new(drop), &lock)).map(drop)
    }

    /// At hospital B.
    fn break_glass(&self, user: &Caller) -> Case {
        let request = OpenCase { patient: PERSON.into(), holder: self[A].site_id(), reason: "unconscious".into() };
        ok(self[B].access.break_glass.open(user, request, async { Ok(Confirmation::SecondFactor) }))
    }

    /// The one that was fetched last.
    fn copy(&self, at: usize) -> catalogue::copies::CopyRecord {
        catalogue::copies::newest_first(catalogue::copies::of_study(self[at].base.catalogue.view(), EXAMINED).unwrap())
            .remove(0)
    }

    fn why_closed(&self, at: usize, user: &Caller, purpose: Purpose) -> Option<Closed> {
        self[at].disclosure.copies.why_closed_to(user, &self.copy(at), Some(purpose)).unwrap()
    }

    fn why_closed_to_device(&self) -> Option<Closed> {
        self[B]
            .disclosure
            .copies
            .why_closed_to_device(&self[B].signed_in("AE PACS", Role::Service), &self.copy(B))
            .unwrap()
    }

    fn notices(&self, user: &Caller) -> Vec<Cause> {
        ok(self[B].exchange.recall_notices.list(user)).iter().map(|it| it.recall.cause).collect()
    }

    fn check_order(&self, at: usize) -> OrderCheck {
        ok(self[at].recognition.checks.check(&self[at].caller(), PERSON, "CT-CHEST"))
    }

    /// Hospital A's recalls and other messages arrive, and the ledger stands still.
    fn recall(&self) {
        let recalls = &self[A].exchange.recalls;
        self[A].follow(Follower::Identity, |it| self[A].identity.reconciler.on_change(it));
        self[A].base.catalogue.feed.remind(Follower::Recalls, recalls.due_sweep().unwrap());
        self[A].follow(Follower::Recalls, |it| recalls.on_change(it));
        for messages in [A, B].map(|at| &self[at].exchange.messages) {
            messages.queued().unwrap().iter().for_each(|queued| assert!(ok(messages.deliver(queued))));
        }
    }

    /// The ledger gets hospital A's changes, and no message arrives.
    fn replicate(&self) {
        self[A].identity.reconciler.update_doubts().unwrap();
        self.publish(A);
        [B, C, CLINIC].repeat(3).into_iter().for_each(|at| _ = ok(self[at].recognition.alerts.round()));
    }
}
