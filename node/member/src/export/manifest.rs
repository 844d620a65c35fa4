//! A site's manifest: workbooks for people, since Excel drops the leading zeros of a CSV file, and `files.csv` for programs.
//!
//! The workbooks are in both languages: the server's locale says nothing about their readers.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use tessera_policy::VisibilityClass;
use tessera_site::catalogue::Description;
use tessera_site::features::image_export::{Category, ExportedObject, ExportedStudy};
use tessera_site::internal::Refusal;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_table::writer::{Value, Writer};

use super::{file, layout};

/// The rows of one workbook, which is built in memory.
const ROWS_MAX: usize = 20_000;
const STUDY_COLUMNS: [&str; 10] = [
    "患者编号 Patient ID",
    "编号签发机构 Issuer",
    "姓名 Name",
    "性别 Sex",
    "出生日期 Birth date",
    "检查日期 Study date",
    "检查号 Accession number",
    "检查类型 Modality",
    "检查描述 Description",
    "检查 UID Study UID",
];
const FOLDER_COLUMNS: [&str; 6] =
    ["类别 Category", "文件夹 Folder", "备注 Notes", "文件数 Files", "字节数 Bytes", "无法读取 Unreadable"];
const FAILURE_COLUMNS: [&str; 2] = ["图像 UID SOP Instance UID", "原因 Cause"];

#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub files: u64,
    pub bytes: u64,
    pub unreadable: u64,
}

struct Workbooks {
    /// Without the number and the extension.
    stem: PathBuf,
    title: &'static str,
    header: Vec<&'static str>,
    rows: Vec<(Vec<String>, Vec<u64>)>,
    written: u32,
}

impl Workbooks {
    fn new(stem: PathBuf, title: &'static str, columns: &[&'static str]) -> io::Result<Self> {
        let this = Self { stem, title, header: [&STUDY_COLUMNS, columns].concat(), rows: Vec::new(), written: 0 };
        let earlier = Vec::from_iter((1..).map(|number| this.path(number)).take_while(|it| it.exists()));
        earlier.iter().rev().try_for_each(fs::remove_file).map(|()| this)
    }

    fn path(&self, number: u32) -> PathBuf {
        let mut path = self.stem.clone().into_os_string();
        path.push(format!("-{number:04}.xlsx"));
        path.into()
    }

    fn push(&mut self, it: &Description, texts: Vec<String>, numbers: Vec<u64>) -> io::Result<()> {
        let patient = [&it.patient_id, &it.issuer, &it.patient_name, &it.sex, &it.birth_date];
        let study = [&it.study_date, &it.accession, &it.modality, &it.study_description, &it.study];
        self.rows.push((patient.into_iter().chain(study).cloned().chain(texts).collect(), numbers));
        if self.rows.len() == ROWS_MAX { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        let (rows, mut workbook) = (std::mem::take(&mut self.rows), Writer::default());
        if rows.is_empty() {
            return Ok(());
        }
        let cells = rows.iter().map(|(texts, numbers)| {
            texts.iter().map(|it| Value::Text(it)).chain(numbers.iter().map(|it| Value::Whole(*it as f64))).collect()
        });
        workbook.table(self.title, self.title, &self.header, &Vec::from_iter(cells), &[]);
        self.written += 1;
        let mut file = file::create(&self.path(self.written))?;
        file.write_all(&workbook.finish()?).and_then(|()| file.sync_all())
    }
}

pub(super) struct Manifest {
    studies: Workbooks,
    unreadable: Workbooks,
    files: BufWriter<File>,
}

impl Manifest {
    pub fn create(root: &Path) -> io::Result<Self> {
        let mut files = BufWriter::new(file::create(&root.join("files.csv"))?);
        files.write_all(b"path,bytes,data_set_bytes,data_set_blake3\r\n")?;
        Ok(Self {
            studies: Workbooks::new(root.join("manifest"), "影像导出清单 Manifest", &FOLDER_COLUMNS)?,
            unreadable: Workbooks::new(root.join("unreadable"), "未能导出的图像 Not exported", &FAILURE_COLUMNS)?,
            files,
        })
    }

    /// The paths need no quoting.
    pub fn add_file(&mut self, study: &Description, object: &ExportedObject, bytes: u64) -> io::Result<()> {
        write!(self.files, "{},{bytes},", layout::path(study, object).display())?;
        match object.needs_correction {
            true => self.files.write_all(b",\r\n"),
            false => write!(self.files, "{},{}\r\n", object.record.size, hex::encode(object.record.hash)),
        }
    }

    pub fn add_unreadable(&mut self, study: &Description, object: &ExportedObject, why: &Message) -> io::Result<()> {
        self.unreadable.push(study, vec![object.record.description.sop_instance.clone(), bilingual(why)], Vec::new())
    }

    pub fn add_folder(&mut self, study: &Description, category: Category, notes: &str, it: Counts) -> io::Result<()> {
        let folder = if it.files > 0 { layout::folder(study, category).display().to_string() } else { String::new() };
        let texts = vec![bilingual(&label(category)), folder, notes.to_owned()];
        self.studies.push(study, texts, vec![it.files, it.bytes, it.unreadable])
    }

    pub fn finish(mut self) -> io::Result<()> {
        self.studies.flush()?;
        self.unreadable.flush()?;
        self.files.into_inner()?.sync_all()
    }
}

fn bilingual(text: &Message) -> String {
    let (chinese, english) = (text.chinese(), text.to_string());
    if chinese == english { english } else { format!("{chinese} {english}") }
}

pub fn label(category: Category) -> Message {
    match category {
        Category::Ordinary => message!("ready for another archive"),
        Category::Sensitive => message!("hidden or marked as sensitive"),
        Category::Doubtful => message!("identity to be checked"),
        Category::Withdrawn => message!("withdrawn or replaced"),
        Category::WrongPatient => message!("reports written for the wrong patient"),
        Category::Unreviewed => message!("algorithms' results that no doctor has accepted"),
        _ => message!("quarantined objects and variants"),
    }
}

fn refusal_note(refusal: Refusal) -> Option<Message> {
    match refusal {
        Refusal::None => None,
        Refusal::InForce => Some(message!("the patient has opted out of sharing")),
        Refusal::Unknown => Some(message!("opt-outs at other hospitals could not be checked")),
    }
}

pub(super) fn notes(study: &ExportedStudy, refusal: Refusal) -> String {
    let is_corrected = study.objects.iter().any(|it| it.needs_correction);
    let others =
        BTreeSet::from_iter(study.claimed_for.iter().map(|it| format!("{} {}", it.patient_id, it.patient_name)));
    let is_concealed = study.class.visibility != VisibilityClass::Open;
    let notes = [
        refusal_note(refusal),
        is_corrected.then(|| message!("the export has applied a later correction of the patient")),
        study.is_in_pacs.then(|| message!("images that only the PACS has are not included")),
        study.is_incomplete.then(|| message!("the node never had all of its images, or has written some off")),
        is_concealed.then(|| message!("concealed from other hospitals")),
    ];
    let coded =
        |mark: String| Message::from(mark.as_str()).or_code(&format!("sensitive_mark.{}", mark.replace('-', "_")));
    let marks = study.class.marks.iter().map(|mark| message!("sensitive category: {}", coded(mark.to_string())));
    let others = others.iter().take(8).map(|patient| message!("may belong to patient {patient}"));
    Vec::from_iter(notes.into_iter().flatten().chain(marks).chain(others).map(|it| bilingual(&it))).join("; ")
}
