//! What arrives at a hospital: a fixed sequence of steps at seeded times. Most steps are a new study; some are a late
//! series or an urgent notice, and some also give the operator something to do. After a crash it resumes from its notes.

use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::keys::{KeyAlgorithm, PublicKey};
use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::BreakGlassId;
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{
    BREAK_GLASS, BreakGlassPublic, HpkeSealed, HpkeSuite, STUDY, SealAlgorithm, Sealed, StudyPublic, StudySealed, Tag,
    TagAlgorithm, VERSION,
};
use tessera_site::catalogue::{self, Disposition};
use tessera_site::submission::CommandContext;
use tessera_site::{Result, SiteError};
use tessera_storage::engine::{Batch, EngineError, View};

use super::archive::object_record;
use super::operator::Task;
use super::{NOTES, Services, patient_of};
use crate::clock::true_time;
use crate::founding::has_old_number;
use crate::images::Examination;
use crate::journal::Promise;
use crate::matter::is_study;
use crate::mutation::Mutation;
use crate::origin::Workload;
use crate::runtime::NodeRuntime;

const STEPS_DONE: &[u8] = b"steps done";
/// A study's objects before any late series.
pub(super) const OBJECTS: u32 = 2;
/// The pause before a step is repeated that the disk refused.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// A site counts as cut off when its newest certificate is this old.
const CUT_OFF_MS: u64 = 6_000;

/// Every `every` steps, something concerns the study from `back` steps before.
struct Rhythm {
    every: u32,
    back: u32,
}

const LATE_SERIES: Rhythm = Rhythm { every: 7, back: 4 };
const CORRECTION: Rhythm = Rhythm { every: 4, back: 6 };
/// It never meets one of the first studies, which patients come to see.
const ERASURE: Rhythm = Rhythm { every: 8, back: 2 };
const RESEND: Rhythm = Rhythm { every: 11, back: 5 };
/// Every so many steps, up to a limit, a crosswalk row is removed by mistake. The next step loads it again.
const UNLINK_EVERY: u32 = 6;
const UNLINK_UNTIL: u32 = 30;

impl Rhythm {
    fn study(&self, step: u32) -> Option<u32> {
        step.checked_sub(self.back).filter(|earlier| step.is_multiple_of(self.every) && is_new_study(*earlier))
    }
}

/// Whether a step brings a new study, which then has the step's number.
fn is_new_study(step: u32) -> bool {
    is_study(step) && (step == 0 || !step.is_multiple_of(LATE_SERIES.every))
}

/// The studies that the first `steps` bring, each with its number of objects.
pub(super) fn studies_after(steps: u32) -> impl Iterator<Item = (u32, u32)> {
    (0..steps).filter(|step| is_new_study(*step)).map(move |study| {
        let late = study + LATE_SERIES.back;
        (study, OBJECTS + u32::from(late < steps && is_study(late) && LATE_SERIES.study(late) == Some(study)))
    })
}

/// Whether the first `steps` have the operator erase this study.
pub(super) fn is_erased_after(steps: u32, study: u32) -> bool {
    study + ERASURE.back < steps && ERASURE.study(study + ERASURE.back) == Some(study)
}

/// Whether a workload that is long enough adds to this study, corrects it or erases it.
pub(super) fn is_changed_later(study: u32) -> bool {
    [LATE_SERIES, CORRECTION, ERASURE].iter().any(|rhythm| rhythm.study(study + rhythm.back) == Some(study))
}

pub(crate) fn steps_done(view: &dyn View) -> Result<u32, EngineError> {
    let bytes = view.get(NOTES, STEPS_DONE)?;
    Ok(bytes.map_or(0, |bytes| u32::from_be_bytes(bytes.try_into().expect("four bytes"))))
}

impl Services {
    pub(super) async fn run_workload(self: Arc<Self>, mut rng: ChaCha8Rng) {
        let plan = &self.world.plan;
        let workload = Workload { commands: plan.commands, pause_ms_max: plan.pause_ms_max, day_ms: plan.day_ms };
        let resumed = steps_done(self.site.base.catalogue.view()).map_err(SiteError::from);
        let first = match resumed.and_then(|first| self.resume_tasks().map(|()| first)) {
            Ok(first) => first,
            Err(error) => return self.judge(&error),
        };
        let mut due = workload.first(first, first == 0, &mut rng);
        for step in first..plan.commands {
            NodeRuntime::sleep(Duration::from_millis(due.since(true_time()))).await;
            while self.has_stopped_ingest()
                || self.run_step(step, &mut rng).inspect_err(|error| self.judge(error)).is_err()
            {
                NodeRuntime::sleep(RETRY_PAUSE).await;
            }
            due = workload.next(step + 1, true_time(), &mut rng);
        }
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.site.base.ledger.certified_at().is_some_and(|at| true_time().since(at) > CUT_OFF_MS)
    }

    fn has_stopped_ingest(&self) -> bool {
        self.world.plan.mutation == Some(Mutation::StopsWhenCutOff) && self.is_cut_off()
    }

    /// A step can be repeated, because it counts as done only with its last write.
    fn run_step(self: &Arc<Self>, step: u32, rng: &mut ChaCha8Rng) -> Result<()> {
        let mut drafts = Vec::new();
        if is_new_study(step) {
            (0..OBJECTS).try_for_each(|object| self.ingest(step, object).map(drop))?;
        } else if let Some(study) = LATE_SERIES.study(step).filter(|_| is_study(step)) {
            self.ingest(study, OBJECTS)?;
        } else {
            drafts.push(self.notice(step, rng));
        }
        // The registrar waits for a first certificate, and a core that has certified nothing cannot be recovered.
        if step == 0 {
            drafts.push(self.notice(step, rng));
        }
        if let Some(study) = RESEND.study(step) {
            self.resend(study)?;
        }
        if step == 0 && self.world.plan.mutation == Some(Mutation::SealsNothing) {
            drafts.push(self.record_in_clear(rng));
        }
        let (tasks, mut batch) = (self.tasks_of(step), Batch::new());
        tasks.iter().for_each(|task| task.store(&mut batch));
        batch.put(NOTES, STEPS_DONE, (step + 1).to_be_bytes());
        let ticket = self.site.base.commands.enqueue(drafts, batch)?;
        let (oracle, host) = (self.world.oracle.clone(), self.host);
        let acknowledge =
            move |result: Result<(), EngineError>| result.into_iter().for_each(|()| oracle.acknowledged(host, step));
        self.site.base.store.engine().on_durable(ticket, Box::new(acknowledge));
        tasks.into_iter().for_each(|task| self.start_task(task));
        Ok(())
    }

    /// This hospital's studies after so many steps and its script, each with its number of objects.
    pub(super) fn own_studies(&self, steps: u32) -> impl Iterator<Item = (u32, u32)> {
        studies_after(steps).chain(self.script().studies(self.host).map(|study| (study, OBJECTS)))
    }

    pub(super) fn study(&self, number: u32) -> Examination {
        Examination { host: self.host, number }
    }

    pub(super) fn patient(&self, study: u32) -> u16 {
        patient_of(self.world.plan.size, self.study(study))
    }

    pub(super) fn ingest(&self, study: u32, object: u32) -> Result<Disposition> {
        let (base, now) = (&self.site.base, self.site.base.clock.wall());
        let record = object_record(self.study(study), object, self.patient(study), &base.config.default_site().id, now);
        Ok(base.catalogue.record_object(&record, now.0)?.0)
    }

    /// A modality sends a study again, and it is reopened as after an upgrade. It must not get a new revision.
    fn resend(&self, study: u32) -> Result<()> {
        self.world.journal.event("examination sent again", &[&self.host.bytes(), &study.to_be_bytes()]);
        let disposition = self.ingest(study, 0)?;
        if disposition != Disposition::Known {
            let what = format!("{} takes a resent object of study {study} as {disposition:?}", self.host);
            self.world.journal.breach(Promise::OneHistory, what);
        }
        let (catalogue, mut batch) = (&self.site.base.catalogue, Batch::new());
        if let Some(mut record) = catalogue::study(catalogue.view(), self.study(study).study_uid().as_str())? {
            catalogue::reopen(&mut record, &mut batch);
        }
        Ok(catalogue.submit(batch).map(drop)?)
    }

    fn tasks_of(&self, step: u32) -> Vec<Task> {
        let with_rows =
            |until: u32| studies_after(until).map(|(study, _)| self.patient(study)).filter(|it| has_old_number(*it));
        let last_unlink = UNLINK_UNTIL.min(self.world.plan.commands - 1);
        let unlinked_at =
            |step: u32| with_rows(step + 1).next().filter(|_| step.is_multiple_of(UNLINK_EVERY) && step < last_unlink);
        let is_new_patient = |patient: &u16| has_old_number(*patient) && with_rows(step).all(|known| known != *patient);
        let new_row = is_new_study(step).then(|| self.patient(step)).filter(is_new_patient);
        let rows = [(step.checked_sub(1).and_then(unlinked_at), false), (new_row, false), (unlinked_at(step), true)];
        let rows = (0..)
            .zip(rows)
            .filter_map(|(order, (patient, remove))| Some(Task::Row { step, order, patient: patient?, remove }));
        rows.chain(CORRECTION.study(step).map(Task::Correct)).chain(ERASURE.study(step).map(Task::Erase)).collect()
    }

    /// A command for the urgent lane.
    fn notice(&self, step: u32, rng: &mut ChaCha8Rng) -> Draft {
        let (site, at) = (self.site.base.config.default_site().id.clone(), UnixMillis(step.into()));
        let break_glass = BreakGlassId::from_bytes(rng.random());
        let public = BreakGlassPublic { version: VERSION, break_glass, holder: site.clone(), site, at };
        CommandContext::None.draft(Lane::Urgent, BREAK_GLASS, public.to_bytes(), None)
    }

    /// A study record whose part for regulators is not encrypted.
    fn record_in_clear(&self, rng: &mut ChaCha8Rng) -> Draft {
        let tag = Tag::from_parts(TagAlgorithm::KeyedBlake3, rng.random());
        let in_clear = HpkeSealed {
            suite: HpkeSuite::X25519HkdfSha256ChaCha20Poly1305,
            recipient: PublicKey::from_parts(KeyAlgorithm::X25519, [1; 32]),
            encapsulated: [0; 32],
            body: self.study(0).study_uid().as_str().repeat(2).into_bytes(),
        };
        let for_patient = Sealed { algorithm: SealAlgorithm::XChaCha20Poly1305, nonce: [0; 24], body: vec![0; 32] };
        let sealed = StudySealed { version: VERSION, for_patient, for_regulators: vec![in_clear] };
        let public = StudyPublic { version: VERSION, tag, presence: None, supersedes: None };
        CommandContext::None.draft(Lane::Bulk, STUDY, public.to_bytes(), Some(sealed.to_bytes()))
    }
}
