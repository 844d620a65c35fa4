//! A federation for tests, which answers what it was told.

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_api::history::{HistoryCall, HistoryDone};
use tessera_api::status::StatusDone;
use tessera_api::transfers::{FetchCall, FetchDone};
use tessera_base::time::now_ms;
use tessera_policy::Purpose;
use tessera_site::Caller;
use tessera_site::catalogue::copies::{Closed, CopyRecord};
use tessera_site::catalogue::{StudyGuard, StudyRecord};
use tessera_site::features::audit::{Action, Concerning};

use super::Federated;
use crate::{Archive, testing as copied};

/// The data sets that arrive, and the archive that takes them.
type Arrival = (Arc<Archive>, Vec<Vec<u8>>);

/// Answers what it was told, and remembers what it was asked.
#[derive(Default)]
pub struct Told {
    pub history: Mutex<HistoryDone>,
    /// No core node can be reached, and no key is kept here.
    pub keyless: Mutex<bool>,
    pub asked: Mutex<Vec<String>>,
    /// The refusal or failure of every fetch; `None`: the objects below arrive, as a copy from county-b.
    pub fetch_error: Mutex<Option<fn() -> tessera_api::Error>>,
    pub arrives: Mutex<Option<Arrival>>,
    /// Why no copy may be shown.
    pub closed: Mutex<Option<Closed>>,
    /// Copies are each another patient's.
    pub strangers: Mutex<bool>,
}

impl Federated for Told {
    fn history(&self, call: HistoryCall) -> BoxFuture<'_, anyhow::Result<HistoryDone>> {
        self.asked.lock().expect("a lock").push(call.id);
        let history = self.history.lock().expect("a lock").clone();
        let keyless = *self.keyless.lock().expect("a lock");
        async move { if keyless { Err(anyhow::anyhow!("no core node answered")) } else { Ok(history) } }.boxed()
    }

    fn fetch(&self, call: FetchCall, guard: StudyGuard) -> BoxFuture<'_, tessera_api::Result<FetchDone>> {
        assert_eq!(guard.uid(), call.study);
        self.asked.lock().expect("a lock").push(format!("{} {} {} {}", call.study, call.id, call.purpose, call.user));
        let error = *self.fetch_error.lock().expect("a lock");
        let arrives = self.arrives.lock().expect("a lock").clone();
        async move {
            let _guard = guard;
            if let Some(error) = error {
                return Err(error());
            }
            if let Some((archive, data_sets)) = arrives {
                copied::whole(&archive, &copied::copy_id("county-b", 1, 1), &data_sets);
            }
            Ok(FetchDone { objects: 1, ..Default::default() })
        }
        .boxed()
    }

    fn copy_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> anyhow::Result<Option<Closed>> {
        copy.closed(purpose, now_ms(), |_| Ok(*self.closed.lock().expect("a lock")))
    }

    fn are_one_patients(&self, _: &CopyRecord, _: &CopyRecord) -> bool {
        !*self.strangers.lock().expect("a lock")
    }

    fn may_be_own_patients(&self, _: &CopyRecord, _: &StudyRecord) -> bool {
        !*self.strangers.lock().expect("a lock")
    }

    fn is_known_as(&self, own: &StudyRecord, patient: &str) -> bool {
        patient == format!("hospital:CA/{}", own.patient.patient_id)
    }

    fn for_caller(self: Arc<Self>, _: &Caller) -> Arc<dyn Federated> {
        self
    }

    fn record(&self, _: Action, _: Concerning, _: String) -> BoxFuture<'_, anyhow::Result<()>> {
        async { Ok(()) }.boxed()
    }

    fn status(&self) -> BoxFuture<'_, anyhow::Result<StatusDone>> {
        async { Ok(StatusDone { federation: "county-trial".into(), ..Default::default() }) }.boxed()
    }
}
