//! One pass of each kind of work against one server. Every answer is checked after the clock has stopped.

use anyhow::ensure;
use dicom_dictionary_std::tags;
use futures::future::{FutureExt, try_join_all};

use super::dimse::{self, Association, Destination};
use super::floor::Floor;
use super::objects::{Listed, Object, Study};
use super::servers::Server;
use super::stopwatch::{Timing, timed};
use super::web::{self, Client};
use super::{Key, Work};

pub const QUERIES: usize = 40;
pub const CLIENTS: usize = 16;
/// Room for what an answer holds besides an object: part headers, or the object's metadata.
const OVERHEAD_BYTES: usize = 16 << 10;
const STUDY_UID: &str = "0020000D";
const INSTANCE_UID: &str = "00080018";

pub struct Workloads {
    /// The study that is retrieved. Copies of it are stored.
    pub study: Study,
    pub destination: Destination,
    pub catalogue_studies: u32,
    /// What the study occupies on Tessera's disk.
    pub stored_bytes: usize,
    /// The shortest answer to the request for metadata.
    metadata_bytes: Option<usize>,
    copies: u32,
}

impl Workloads {
    pub async fn new(slices: u32) -> anyhow::Result<Self> {
        let study = Study::generate(slices)?;
        let (destination, stored_bytes) = (Destination::start(&study).await?, study.bytes());
        Ok(Self { destination, study, catalogue_studies: 0, stored_bytes, metadata_bytes: None, copies: 0 })
    }

    pub async fn store_study(&self, server: &Server) -> anyhow::Result<Timing> {
        store(server, &self.study, 1).await
    }

    pub async fn load_catalogue(&mut self, server: &Server, studies: u32) -> anyhow::Result<Timing> {
        self.catalogue_studies = studies;
        let objects: Vec<Object> = (0..studies).map(|number| Listed(number).object()).collect();
        send(server, &objects, 4).await
    }

    pub async fn pass(&mut self, server: &Server, work: Work, round: u32) -> anyhow::Result<Timing> {
        match work {
            Work::Metadata => {
                let (bytes, timing) = metadata(server, &self.study).await?;
                self.metadata_bytes = Some(bytes.min(self.metadata_bytes.unwrap_or(bytes)));
                Ok(timing)
            }
            Work::Wado => retrieve(server, &self.study).await,
            Work::Frames => frames(server, &self.study).await,
            Work::Move => {
                let timing = move_study(server, &self.study).await?;
                self.destination.check_arrivals(1).map(|()| timing)
            }
            Work::Store { senders } => store(server, &self.new_study(), senders).await,
            Work::Stow => stow(server, &self.new_study()).await,
            Work::Qido(key) => qido(server, key, &self.searches(key, round)).await,
            Work::Find(key) => find(server, key, &self.searches(key, round)).await,
        }
    }

    /// The floor of a pass that has been made, and the number of requests by which its time is divided.
    pub fn floor(&self, work: Work) -> (Floor, usize) {
        let items = self.study.objects.len();
        let disk = |per_sync| Floor::Disk { items, bytes: self.stored_bytes / items, per_sync };
        let loopback = |per_request| Floor::Loopback { items, bytes: self.study.bytes() / items, per_request };
        match work {
            Work::Metadata => {
                (Floor::Loopback { items: 1, bytes: self.metadata_bytes.unwrap_or(0), per_request: 1 }, 1)
            }
            Work::Wado => (loopback(items), 1),
            Work::Frames => (loopback(1), items),
            Work::Move => (loopback(1), 1),
            Work::Store { senders } => (disk(senders), 1),
            Work::Stow => (disk(items), 1),
            Work::Qido(_) | Work::Find(_) => (Floor::Queries(QUERIES), QUERIES),
        }
    }

    /// [`CLIENTS`] clients, each with a whole study: four each of C-STORE, STOW-RS and WADO-RS, two of C-MOVE, one for
    /// metadata and one for frames.
    pub async fn all_at_once(&mut self, server: &Server) -> anyhow::Result<()> {
        let new: Vec<Study> = (0..8).map(|_| self.new_study()).collect();
        let study = &self.study;
        let clients = (0..CLIENTS).map(|client| match client {
            0..4 => store(server, &new[client], 1).boxed_local(),
            4..8 => stow(server, &new[client]).boxed_local(),
            8..12 => retrieve(server, study).boxed_local(),
            12..14 => move_study(server, study).boxed_local(),
            14 => metadata(server, study).map(|it| Ok(it?.1)).boxed_local(),
            _ => frames(server, study).boxed_local(),
        });
        try_join_all(clients).await?;
        self.destination.check_arrivals(2)
    }

    fn new_study(&mut self) -> Study {
        self.copies += 1;
        self.study.copy(self.copies)
    }

    /// Values from all over the catalogue, other ones in each round, with the studies that each must find.
    fn searches(&self, key: Key, round: u32) -> Vec<Search> {
        /// A prime, so that its multiples visit every study.
        const STRIDE: u64 = 2_654_435_761;
        let studies = self.catalogue_studies;
        let numbers = (u64::from(round) * QUERIES as u64..).take(QUERIES);
        numbers.map(|number| Listed((number * STRIDE % u64::from(studies)) as u32).search(key, studies)).collect()
    }
}

type Search = (String, Vec<String>);

fn check_same(what: &str, mut found: Vec<String>, expected: &[String]) -> anyhow::Result<()> {
    let mut expected = expected.to_vec();
    found.sort();
    expected.sort();
    let (found_count, expected_count) = (found.len(), expected.len());
    ensure!(
        found == expected,
        "invalid measurement: {what} gave {found_count} UIDs, not the {expected_count} expected"
    );
    Ok(())
}

fn instance_uids(study: &Study) -> Vec<String> {
    study.objects.iter().map(|object| object.uid.clone()).collect()
}

async fn send(server: &Server, objects: &[Object], senders: usize) -> anyhow::Result<Timing> {
    let share = |sender| dimse::store(server.dicom, objects.iter().skip(sender).step_by(senders));
    Ok(timed(try_join_all((0..senders).map(share))).await?.1)
}

async fn store(server: &Server, study: &Study, senders: usize) -> anyhow::Result<Timing> {
    let timing = send(server, &study.objects, senders).await?;
    check_stored(server, study).await.map(|()| timing)
}

async fn stow(server: &Server, study: &Study) -> anyhow::Result<Timing> {
    let (_, timing) = timed(server.client(0).store(study)).await?;
    check_stored(server, study).await.map(|()| timing)
}

/// The server counts as many objects in the study as were sent.
async fn check_stored(server: &Server, study: &Study) -> anyhow::Result<()> {
    let mut client = server.client(0);
    let answer = client.get(&format!("/dicom-web/studies?StudyInstanceUID={}", study.uid), web::JSON).await?;
    let (stored, sent) = (&client.json(&answer)?[0]["00201208"]["Value"][0], study.objects.len());
    ensure!(*stored == sent, "invalid measurement: {sent} objects were sent, but {stored} were stored");
    Ok(())
}

async fn move_study(server: &Server, study: &Study) -> anyhow::Result<Timing> {
    Ok(timed(dimse::move_study(server.dicom, study)).await?.1)
}

/// Also returns the answer's length.
async fn metadata(server: &Server, study: &Study) -> anyhow::Result<(usize, Timing)> {
    let mut client = server.client(study.objects.len() * OVERHEAD_BYTES);
    let (answer, timing) = timed(client.get(&format!("{}/metadata", study.series_path()), web::JSON)).await?;
    check_same("the metadata", client.values(&answer, INSTANCE_UID)?, &instance_uids(study))?;
    // Image Position (Patient), which neither server's index needs. Orthanc 1.13 writes decimals as strings.
    let has_position = |object: &serde_json::Value| !object["00200032"]["Value"][2].is_null();
    let is_full = client.json(&answer)?.as_array().is_some_and(|objects| objects.iter().all(has_position));
    ensure!(is_full, "invalid measurement: the metadata lacks attributes");
    Ok((answer.bytes(), timing))
}

fn client_for(server: &Server, study: &Study) -> Client {
    server.client(study.bytes() + study.objects.len() * OVERHEAD_BYTES)
}

async fn retrieve(server: &Server, study: &Study) -> anyhow::Result<Timing> {
    let mut client = client_for(server, study);
    let (answer, timing) = timed(client.get(&format!("/dicom-web/studies/{}", study.uid), web::OBJECTS)).await?;
    let uid_of = |file: &Vec<u8>| {
        let is_this =
            |object: &&Object| file.strip_suffix(&*object.pixels).is_some_and(|it| it.ends_with(&object.head));
        study.objects.iter().find(is_this).map(|object| object.uid.clone()).unwrap_or_default()
    };
    check_same("WADO-RS", client.parts(&answer)?.iter().map(uid_of).collect(), &instance_uids(study))?;
    Ok(timing)
}

/// Asks for every slice's frame, one after another.
async fn frames(server: &Server, study: &Study) -> anyhow::Result<Timing> {
    let (mut client, series, mut answers) = (client_for(server, study), study.series_path(), Vec::new());
    let requests = async {
        for object in &study.objects {
            answers.push(client.get(&format!("{series}/instances/{}/frames/1", object.uid), web::FRAMES).await?);
        }
        Ok(())
    };
    let ((), timing) = timed(requests).await?;
    for (answer, object) in answers.iter().zip(&study.objects) {
        let is_intact = matches!(&client.parts(answer)?[..], [frame] if frame[..] == object.pixels[..]);
        ensure!(is_intact, "invalid measurement: a frame differs from the pixels that were stored");
    }
    Ok(timing.per(answers.len()))
}

async fn qido(server: &Server, key: Key, searches: &[Search]) -> anyhow::Result<Timing> {
    let keyword = match key {
        Key::Accession => "AccessionNumber",
        Key::Name => "PatientName",
    };
    let (mut client, mut answers) = (server.client(QUERIES * OVERHEAD_BYTES), Vec::new());
    let requests = async {
        for (value, _) in searches {
            // Not percent-encoded, because Orthanc 1.10 does not decode it.
            answers.push(client.get(&format!("/dicom-web/studies?{keyword}={value}"), web::JSON).await?);
        }
        Ok(())
    };
    let ((), timing) = timed(requests).await?;
    for (answer, (value, expected)) in answers.iter().zip(searches) {
        check_same(value, client.values(answer, STUDY_UID)?, expected)?;
    }
    Ok(timing.per(searches.len()))
}

async fn find(server: &Server, key: Key, searches: &[Search]) -> anyhow::Result<Timing> {
    let tag = match key {
        Key::Accession => tags::ACCESSION_NUMBER,
        Key::Name => tags::PATIENT_NAME,
    };
    let (mut association, mut answers) = (Association::open(server.dicom, dimse::FIND).await?, Vec::new());
    let requests = async {
        for (value, _) in searches {
            answers.push(association.find(tag, value).await?);
        }
        Ok(())
    };
    let ((), timing) = timed(requests).await?;
    association.release().await?;
    for (answer, (value, expected)) in answers.iter().zip(searches) {
        check_same(value, dimse::study_uids(answer)?, expected)?;
    }
    Ok(timing.per(searches.len()))
}
