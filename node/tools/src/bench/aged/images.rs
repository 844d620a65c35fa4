//! Generates small DICOM objects, and stores them as ingest does, but with the arrival time that their study has.

use std::fs;
use std::path::Path;
use std::sync::{Arc, mpsc};

use anyhow::{anyhow, ensure};
use rand::RngCore;
use tessera_archive::query::StudyIndex;
use tessera_archive::reports::subject_from;
use tessera_archive::{Archive, describe};
use tessera_base::config::{Config, SiteConfig};
use tessera_base::home::Home;
use tessera_base::time::now_ms;
use tessera_clinical::Day;
use tessera_consensus::wire::encode;
use tessera_dicom::charset::CharsetPolicy;
use tessera_dicom::facts::ObjectFacts;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::part10::file_head;
use tessera_dicom::report::{self, BASIC_TEXT_SR, Content, Document};
use tessera_dicom::syntax::{EXPLICIT_LITTLE, Encoding, TransferSyntax};
use tessera_dicom::testing::DataSetBuilder;
use tessera_member::databases::open_archive;
use tessera_site::catalogue::{Catalogue, Description, Disposition, ObjectRecord, Receipt};
use tessera_storage::engine::{Ticket, wait_durable};
use tessera_storage::pixels::{Packing, PixelStore, SiteKey, StoreOptions};

use super::catalogue::description;
use super::plan::{Examination, Plan, Study, patient_of};
use crate::bench::crosswalk::resident;

const SIDE_PIXELS: u16 = 16;
const UTC_OFFSET_HOURS: i8 = 8;
/// More threads than processors, because each waits for a sync after every study.
const WRITERS: usize = 8;
const REPORT: &str = "检查所见：所示结构形态正常，未见异常密度或信号。\n诊断意见：未见异常。";

struct Object {
    sop_class: String,
    sop_instance: String,
    data_set: Vec<u8>,
}

/// Which of a study's objects are written.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Selection {
    All,
    Radiographs,
    AllButRadiographs,
}

struct Protocol {
    sop_class: &'static str,
    modality: &'static str,
    body_part: &'static str,
    name: &'static str,
}

const fn protocol(examination: Examination) -> Protocol {
    match examination {
        Examination::Radiograph => {
            Protocol {
                sop_class: "1.2.840.10008.5.1.4.1.1.1.1", modality: "DX", body_part: "CHEST", name: "胸部正位"
            }
        }
        Examination::Ultrasound => Protocol {
            sop_class: "1.2.840.10008.5.1.4.1.1.6.1",
            modality: "US",
            body_part: "ABDOMEN",
            name: "腹部彩超",
        },
        Examination::Ct => {
            Protocol {
                sop_class: "1.2.840.10008.5.1.4.1.1.2", modality: "CT", body_part: "CHEST", name: "胸部CT平扫"
            }
        }
        Examination::Mr => {
            Protocol {
                sop_class: "1.2.840.10008.5.1.4.1.1.4", modality: "MR", body_part: "HEAD", name: "头颅MR平扫"
            }
        }
    }
}

/// The sex and birth date are those of the patient's resident ID number, so that no identity is in doubt.
fn attributes(study: &Study, site: &SiteConfig) -> Description {
    let protocol = protocol(study.examination);
    let (_, (year, month, day), order) = resident(patient_of(study.number));
    let sex = if order % 2 == 1 { "M" } else { "F" };
    Description {
        sop_class: protocol.sop_class.into(),
        body_part: protocol.body_part.into(),
        study_description: protocol.name.into(),
        // Early, so that none of today's studies lies in the future.
        study_time: "000000".into(),
        sex: sex.into(),
        birth_date: format!("{year}{month:02}{day:02}"),
        institution: site.legal_name.clone(),
        ..description(study.number, Day::at(study.received_ms, UTC_OFFSET_HOURS), protocol.modality, site)
    }
}

fn image(study: &Description, number: u32) -> Object {
    let sop_instance = format!("{}.{number}", study.series);
    let mut pixels = vec![0; 2 * usize::from(SIDE_PIXELS * SIDE_PIXELS)];
    tessera_base::rng().fill_bytes(&mut pixels);
    let mut out = DataSetBuilder::new(Encoding::EXPLICIT_LITTLE);
    out.text(0x0008, 0x0005, "CS", b"ISO_IR 192")
        .text(0x0008, 0x0008, "CS", b"ORIGINAL\\PRIMARY\\AXIAL")
        .text(0x0008, 0x0016, "UI", study.sop_class.as_bytes())
        .text(0x0008, 0x0018, "UI", sop_instance.as_bytes())
        .text(0x0008, 0x0020, "DA", study.study_date.as_bytes())
        .text(0x0008, 0x0030, "TM", study.study_time.as_bytes())
        .text(0x0008, 0x0050, "SH", study.accession.as_bytes())
        .text(0x0008, 0x0060, "CS", study.modality.as_bytes())
        .text(0x0008, 0x0070, "LO", b"Generated Imaging")
        .text(0x0008, 0x0080, "LO", study.institution.as_bytes())
        .text(0x0008, 0x1030, "LO", study.study_description.as_bytes())
        .text(0x0008, 0x103E, "LO", study.study_description.as_bytes())
        .text(0x0010, 0x0010, "PN", study.patient_name.as_bytes())
        .text(0x0010, 0x0020, "LO", study.patient_id.as_bytes())
        .text(0x0010, 0x0021, "LO", study.issuer.as_bytes())
        .text(0x0010, 0x0030, "DA", study.birth_date.as_bytes())
        .text(0x0010, 0x0040, "CS", study.sex.as_bytes())
        .text(0x0018, 0x0015, "CS", study.body_part.as_bytes())
        .text(0x0018, 0x0050, "DS", b"2")
        .text(0x0020, 0x000D, "UI", study.study.as_bytes())
        .text(0x0020, 0x000E, "UI", study.series.as_bytes())
        .text(0x0020, 0x0011, "IS", b"1")
        .text(0x0020, 0x0013, "IS", number.to_string().as_bytes())
        .text(0x0020, 0x0032, "DS", format!("0\\0\\{}", 2 * number).as_bytes())
        .text(0x0020, 0x0037, "DS", b"1\\0\\0\\0\\1\\0")
        .text(0x0020, 0x0052, "UI", format!("{}.9", study.study).as_bytes())
        .number(0x0028, 0x0002, 1)
        .text(0x0028, 0x0004, "CS", b"MONOCHROME2")
        .number(0x0028, 0x0010, SIDE_PIXELS)
        .number(0x0028, 0x0011, SIDE_PIXELS)
        .text(0x0028, 0x0030, "DS", b"1\\1")
        .number(0x0028, 0x0100, 16)
        .number(0x0028, 0x0101, 16)
        .number(0x0028, 0x0102, 15)
        .number(0x0028, 0x0103, 0)
        .text(0x7FE0, 0x0010, "OW", &pixels);
    Object { sop_class: study.sop_class.clone(), sop_instance, data_set: out.into_bytes() }
}

fn report_of(study: Description) -> anyhow::Result<Object> {
    let series = format!("{}.2", study.study);
    let sop_instance = format!("{series}.1");
    let document = Document {
        title: "诊断报告".into(),
        author: "测试医师".into(),
        time: String::new(),
        content: Content::Text(REPORT.into()),
    };
    let data_set = report::write(&subject_from(study), &series, &sop_instance, &document)?;
    Ok(Object { sop_class: BASIC_TEXT_SR.into(), sop_instance, data_set })
}

fn objects(study: &Study, site: &SiteConfig, selection: Selection) -> anyhow::Result<Vec<Object>> {
    let attributes = attributes(study, site);
    let has_images = match selection {
        Selection::All => true,
        Selection::Radiographs => study.examination == Examination::Radiograph,
        Selection::AllButRadiographs => study.examination != Examination::Radiograph,
    };
    let mut objects = Vec::new();
    if has_images {
        objects.extend((1..=study.images).map(|number| image(&attributes, number)));
    }
    if study.has_report && selection != Selection::Radiographs {
        objects.push(report_of(attributes)?);
    }
    Ok(objects)
}

/// Writes the studies as files that can be imported.
pub fn write_files(directory: &Path, config: &Config, studies: &[Study]) -> anyhow::Result<()> {
    let syntax = Uid::parse(EXPLICIT_LITTLE)?;
    fs::create_dir_all(directory)?;
    for study in studies {
        for object in objects(study, &config.site[study.site], Selection::All)? {
            let head = file_head(&object.sop_class, &object.sop_instance, &syntax, None);
            fs::write(directory.join(format!("{}.dcm", object.sop_instance)), [head, object.data_set].concat())?;
        }
    }
    Ok(())
}

pub fn write_into(archive: &Archive, studies: &[Study]) -> anyhow::Result<()> {
    let writer = Writer { config: archive.config(), catalogue: archive.catalogue(), pixels: archive.pixels() };
    writer.write(studies, Selection::All)
}

/// Writes the past years into a stopped node that has no images yet.
pub fn write_past(directory: &Path, plan: Plan) -> anyhow::Result<()> {
    let home = Home::new(directory);
    let config = Config::read(&home.config())?;
    let secrets = home.load_secrets()?;
    let (_, engine) = StudyIndex::attach(Arc::new(open_archive(&home, &secrets.site)?))?;
    let catalogue = Catalogue::new(engine);
    let studies = plan.past(now_ms());
    // A real radiograph is so large that it gets a pack of its own. A limit of one byte does that to a small one.
    let passes = [(Selection::Radiographs, 1), (Selection::AllButRadiographs, StoreOptions::default().pack_bytes_max)];
    for (selection, pack_bytes_max) in passes {
        let free_bytes_min = config.archive.free_bytes_min;
        let options = StoreOptions { free_bytes_min, pack_bytes_max, ..StoreOptions::default() };
        let key = SiteKey::new(*secrets.site);
        // Nothing needs recovery: only this function has stored objects, and it has filed them all.
        let (pixels, _) = PixelStore::open(&home.pixels(), key, catalogue.engine().clone(), options, &mut |_| Ok(()))?;
        // Otherwise the node would have ten years of images to compress.
        pixels.set_compression(|_, _| Packing::Skip, true);
        let writer = Writer { config: &config, catalogue: &catalogue, pixels: &pixels };
        writer.write(&studies, selection)?;
    }
    Ok(())
}

struct Writer<'a> {
    config: &'a Config,
    catalogue: &'a Catalogue,
    pixels: &'a PixelStore,
}

impl Writer<'_> {
    fn write(&self, studies: &[Study], selection: Selection) -> anyhow::Result<()> {
        // Objects that share a sync also share a pack.
        let writers = if selection == Selection::Radiographs { 1 } else { WRITERS };
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for first in 0..writers {
                let share = studies.iter().skip(first).step_by(writers);
                threads.push(scope.spawn(move || self.write_share(share, selection)));
            }
            for thread in threads {
                thread.join().map_err(|_| anyhow!("a thread that writes images panicked"))??;
            }
            Ok(())
        })
    }

    fn write_share<'a>(&self, studies: impl Iterator<Item = &'a Study>, selection: Selection) -> anyhow::Result<()> {
        let mut last = None;
        for study in studies {
            last = self.write_study(study, selection)?.or(last);
        }
        if let Some(ticket) = last {
            wait_durable(&**self.catalogue.engine(), ticket)?;
        }
        Ok(())
    }

    /// Queues all objects before it waits for any, so that they share a sync. Returns the catalogue's last write.
    fn write_study(&self, study: &Study, selection: Selection) -> anyhow::Result<Option<Ticket>> {
        let site = &self.config.site[study.site];
        let syntax = TransferSyntax::of(&Uid::parse(EXPLICIT_LITTLE)?);
        let mut queued = Vec::new();
        for object in objects(study, site, selection)? {
            let facts = ObjectFacts::of(&object.data_set, &syntax, &CharsetPolicy::Detect)?;
            let receipt = receipt(study, site, &object);
            let (sender, stored) = mpsc::channel();
            let done = Box::new(move |result| drop(sender.send(result)));
            let hash = self.pixels.store(&object.data_set, &encode(&receipt), done)?;
            let record = ObjectRecord {
                description: describe::from_facts(&facts, &site.issuer),
                receipt,
                hash: *hash.digest(),
                size: object.data_set.len() as u64,
                is_damaged: false,
            };
            queued.push((record, stored));
        }
        let mut last = None;
        for (record, stored) in queued {
            let in_pack = stored.recv()??;
            let (disposition, ticket) = self.catalogue.record_object(&record, study.received_ms)?;
            ensure!(disposition == Disposition::New, "a generated object was filed as {disposition:?}");
            self.pixels.settled(in_pack.id);
            last = Some(ticket);
        }
        Ok(last)
    }
}

fn receipt(study: &Study, site: &SiteConfig, object: &Object) -> Receipt {
    Receipt {
        version: 1,
        calling_ae: protocol(study.examination).modality.into(),
        called_ae: site.ae_title.clone(),
        address: "127.0.0.1".into(),
        received_ms: study.received_ms,
        sop_class: object.sop_class.clone(),
        sop_instance: object.sop_instance.clone(),
        transfer_syntax: EXPLICIT_LITTLE.into(),
        site: site.id.to_string(),
        known_sender: true,
        character_set: None,
        fetched_from: None,
    }
}
