//! A PACS of hospital A whose contents and faults a test sets.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use futures::future::{self, BoxFuture};
use tessera_consensus::SiteId;

use crate::catalogue::{Catalogue, Description};
use crate::features::harvest::{Answer, End, Match, Method, PATIENT_ID, Pacs, PacsClient, PacsError, Query};
use crate::lock;
use crate::ports::Runtime;
use crate::tests::harness::{A, World, object, site_id};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fault {
    #[default]
    None,
    Down,
    Hangs,
    /// A query for studies without a date range takes it down for a moment.
    Stalls,
    /// Every query but the probe ends so, without a match.
    Empty(End),
    Unreadable,
    NoCounts,
    CountsOneMore,
    /// It lists one series or image at most, and does not say so.
    Capped,
    CappedWithoutCounts,
    /// Like the last, and a series or instance UID matches nothing.
    NoUidMatching,
    NoSeries,
    NoImages,
}

#[derive(Default)]
pub struct Contents {
    pub images: Vec<Description>,
    pub fault: Fault,
    /// Study UID, patient ID and Patient's Age.
    pub ages: Vec<[String; 3]>,
    /// Queries for a study's UID.
    pub asked: usize,
    pub series_queries: usize,
    pub described_objects: usize,
    /// It states an institution only for a study.
    pub omits_series_institution: bool,
    /// The most series in the answer for a list of studies.
    pub list_cap: usize,
    /// Of whole studies or series.
    pub retrievals: usize,
    /// The SOP Instance UID at which a retrieval fails.
    pub lost: String,
    /// Changes the bytes of every image.
    pub edition: u8,
    /// With `None` it sends under no AE title, so that nothing is cached.
    pub cache_bytes: Option<u64>,
}

#[derive(Clone)]
pub struct FakePacs {
    pub contents: Arc<Mutex<Contents>>,
    pub catalogue: Arc<Catalogue>,
    pub runtime: Arc<dyn Runtime>,
}

/// Hospital A's device, for a client that behaves differently from [`FakePacs`].
pub struct Device<Client> {
    pub client: Client,
    pub clouds: Vec<String>,
}

impl<Client: PacsClient + Clone + Send + Sync + 'static> Pacs for Device<Client> {
    fn resolve(&self, device: &str) -> Result<(String, SiteId), PacsError> {
        Ok((device.to_owned(), site_id("hospital-a")))
    }

    fn is_registered(&self, _: &str) -> bool {
        true
    }

    fn client(&self, _: &str, _: &str) -> Result<Box<dyn PacsClient>, PacsError> {
        Ok(Box::new(self.client.clone()))
    }

    fn clouds(&self) -> &[String] {
        &self.clouds
    }
}

/// The UID under which an image counts in the answer, if it matches.
fn matched<'a>(query: Query<'_>, it: &'a Description) -> Option<&'a String> {
    match query {
        Query::Studies(window) => {
            let has_date =
                window.date_range().split_once('-').is_none_or(|(from, to)| (from..=to).contains(&&*it.study_date));
            (has_date && window.times.is_none() && window.keys[PATIENT_ID].matches(&it.patient_id)).then_some(&it.study)
        }
        Query::Study(uid) => (it.study == uid).then_some(&it.study),
        Query::Series(uids) => uids.split('\\').any(|uid| it.study == uid).then_some(&it.series),
        Query::OneSeries { study, series } => (it.study == study && it.series == series).then_some(&it.series),
        Query::Instances { series, sop, .. } => {
            (it.series == series && ["", &it.sop_instance].contains(&sop)).then_some(&it.sop_instance)
        }
        Query::Probe | Query::Images { .. } => None,
    }
}

impl Contents {
    fn answer(&self, query: Query<'_>) -> Answer {
        let limit = match (self.fault, query) {
            (_, Query::Probe) => 0,
            (Fault::Empty(end), _) => return (Vec::new(), end),
            (_, Query::Series(uids)) if uids.contains('\\') => self.list_cap,
            (Fault::Unreadable, _) => return (vec![None], End::Success),
            (_, Query::Study(_) | Query::Studies(_)) => usize::MAX,
            (Fault::NoUidMatching, Query::Series(_) | Query::Instances { sop: "", .. }) => 1,
            (Fault::NoUidMatching | Fault::NoSeries, _) | (Fault::NoImages, Query::Instances { .. }) => 0,
            (Fault::Capped | Fault::CappedWithoutCounts, _) => 1,
            _ => usize::MAX,
        };
        let mut groups = BTreeMap::<_, Vec<&Description>>::new();
        for (uid, image) in self.images.iter().filter_map(|it| Some((matched(query, it)?, it))) {
            groups.entry((uid, &image.patient_id)).or_default().push(image);
        }
        let has_counts = !matches!(self.fault, Fault::NoCounts | Fault::CappedWithoutCounts | Fault::NoUidMatching);
        let count = |count: usize| if has_counts { count as u32 } else { 0 };
        let omits_institution = self.omits_series_institution && matches!(query, Query::Series(_));
        let stated = |group: &Vec<&Description>| Match {
            description: Description {
                institution: if omits_institution { String::new() } else { group[0].institution.clone() },
                // Only objects have a class.
                sop_class: if matches!(query, Query::Series(_)) { String::new() } else { group[0].sop_class.clone() },
                ..group[0].clone()
            },
            study_series: count(BTreeSet::from_iter(group.iter().map(|it| &it.series)).len()),
            study_objects: count(group.len() + usize::from(self.fault == Fault::CountsOneMore)),
            series_objects: count(group.len()),
            ..Match::default()
        };
        (groups.values().take(limit).map(stated).map(Some).collect(), End::Success)
    }
}

impl FakePacs {
    pub fn new(world: &World, contents: Arc<Mutex<Contents>>) -> Self {
        let base = &world[A].base;
        Self { contents, catalogue: base.catalogue.clone(), runtime: base.ports.runtime.clone() }
    }

    fn send(&self, is_wanted: impl Fn(&Description) -> bool) -> Result<usize, PacsError> {
        let (contents, now_ms, mut sent) = (lock(&self.contents), self.runtime.clocks().wall.0, 0);
        for image in contents.images.iter().filter(|it| is_wanted(it)) {
            if image.sop_instance == contents.lost {
                return Err(PacsError::NotSent { why: "a file is lost".into(), expected: 0 });
            }
            let mut record = object("hospital-a", image.clone(), now_ms);
            record.hash[0] ^= contents.edition;
            record.receipt.calling_ae = contents.cache_bytes.map_or("", |_| "PACS").into();
            self.catalogue.record_object(&record, now_ms).expect("a working disk");
            sent += 1;
        }
        Ok(sent)
    }
}

impl Pacs for FakePacs {
    fn cache_bytes(&self) -> u64 {
        lock(&self.contents).cache_bytes.unwrap_or(u64::MAX)
    }

    fn resolve(&self, device: &str) -> Result<(String, SiteId), PacsError> {
        Ok((device.to_owned(), site_id("hospital-a")))
    }

    fn is_registered(&self, _: &str) -> bool {
        true
    }

    fn client(&self, _: &str, _: &str) -> Result<Box<dyn PacsClient>, PacsError> {
        Ok(Box::new(self.clone()))
    }
}

impl PacsClient for FakePacs {
    fn find<'a>(&'a mut self, query: Query<'a>, _: usize) -> BoxFuture<'a, Result<Answer, PacsError>> {
        let mut contents = lock(&self.contents);
        contents.asked += usize::from(matches!(query, Query::Study(_)));
        contents.series_queries += usize::from(matches!(query, Query::Series(_)));
        match contents.fault {
            Fault::Hangs => Box::pin(future::pending()),
            Fault::Stalls if matches!(query, Query::Studies(it) if it.dates.is_none()) => {
                Box::pin(future::err(PacsError::Unavailable("it is busy".into())))
            }
            Fault::Down => Box::pin(future::err(PacsError::Unavailable("it is down".into()))),
            _ => Box::pin(future::ok(contents.answer(query))),
        }
    }

    fn release(&mut self) -> BoxFuture<'_, ()> {
        Box::pin(future::ready(()))
    }

    fn take_ages(&mut self) -> Vec<[String; 3]> {
        lock(&self.contents).ages.clone()
    }

    fn can_move(&self) -> bool {
        false
    }

    fn retrieve<'a>(
        &'a mut self,
        _: Method,
        study: &'a str,
        series: Option<&'a str>,
    ) -> BoxFuture<'a, Result<usize, PacsError>> {
        lock(&self.contents).retrievals += 1;
        Box::pin(future::ready(self.send(|it| it.study == study && series.is_none_or(|series| it.series == series))))
    }

    fn retrieve_object<'a>(&'a mut self, _: Method, uids: [&'a str; 3]) -> BoxFuture<'a, Result<(), PacsError>> {
        Box::pin(future::ready(self.send(|it| it.sop_instance == uids[2]).map(drop)))
    }
}
