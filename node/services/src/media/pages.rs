//! What a person without a DICOM viewer reads on the media: plain pages with the reports and previews.

use std::collections::BTreeSet;
use std::io;

use qrcode::QrCode;
use qrcode::render::svg;
use tessera_archive::Archive;
use tessera_dicom::report::Content;
use tessera_site::features::reports::Standing;

use super::pictures::{render, select};
use super::{Export, Files, Statement, series_of};
use crate::reporting::markup;

const PREVIEWS_MAX: usize = 9;
const PREVIEW_SIDE: u32 = 512;
const NO_AUTHOR: &str = "报告医师以文中签名为准 / Author not recorded: see the signature";
const SEVERAL: &str = "该检查有多份报告，请全部查看 / This study has several reports; read them all";
const TEXT_ONLY: &str = "该检查的危急值已撤回或经复核否定，报告尚未更正，因此只提供带提示的报告正文，不含报告的 DICOM 文件和 PDF / \
A critical finding was withdrawn and the report awaits its correction, so it is here only as text under a warning";
const CONTENTS: &str = "\
INDEX.HTM, IHE_PDI  报告和预览图，用浏览器打开 / Reports and previews, for a browser
DICOMDIR, DICOM     影像，用 DICOM 阅片软件打开 / Images, for a DICOM viewer
TESSERA             医院的数字签名 / The hospital's digital signature

本介质含患者个人信息，不含任何程序。核验方法见 INDEX.HTM。
These media contain personal data and no program. INDEX.HTM says how to verify them.
";

fn escape(text: &str) -> String {
    let text = text.replace(|it: char| it.is_control() && it != '\n', " ");
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;").replace('\n', "<br />")
}

fn element(name: &str, text: &str) -> String {
    format!("<{name}>{}</{name}>\n", escape(text))
}

fn link(to: &str, text: &str) -> String {
    format!("<p><a href=\"{}\">{text}</a></p>\n", escape(to))
}

fn page(it: &Statement, body: &str) -> Vec<u8> {
    let (title, heading) = (element("title", &it.hospital), element("h1", &it.hospital));
    let study = element("p", &format!("{} · {} · {}", it.patient_name, it.study_date, it.description));
    let notes = String::from_iter(notes(it).iter().map(|note| element("p", note)));
    format!(
        "<!DOCTYPE html PUBLIC \"-//W3C//DTD XHTML 1.0 Strict//EN\" \"http://www.w3.org/TR/xhtml1/DTD/xhtml1-strict.dtd\">\n\
         <html xmlns=\"http://www.w3.org/1999/xhtml\" lang=\"zh-CN\"><head>\
         <meta http-equiv=\"Content-Type\" content=\"text/html; charset=utf-8\" />{title}</head>\
         <body>{heading}{study}{notes}{body}</body></html>\n"
    )
    .into_bytes()
}

pub(super) fn notes(it: &Statement) -> Vec<String> {
    let copy = it.copy_of.as_ref().map(|holder| format!("外院检查的副本 / A copy from another hospital: {holder}"));
    copy.into_iter().chain(it.incomplete.then(|| "影像不完整 / Some images are missing".to_owned())).collect()
}

fn reports(archive: &Archive, export: &Export, files: &mut Files<'_>) -> io::Result<String> {
    let (standings, mut issues, mut body) = (archive.report_standings(&export.objects), BTreeSet::new(), String::new());
    for (number, (sop, document)) in (1_u32..).zip(archive.read_reports(export.objects.clone())) {
        let Ok(it) = document else {
            body += &element("p", "另有一份文档须用阅片软件打开 / Another document needs a DICOM viewer");
            continue;
        };
        body += &element("h2", &it.title);
        let is_current = standings.get(&sop) == Some(&Standing::Current);
        let author = if is_current && it.author.is_empty() { NO_AUTHOR } else { it.author.as_str() };
        body += &element("p", &format!("{author} {}", it.time));
        if is_current {
            issues.insert((it.title, it.time));
        }
        match it.content {
            Content::Text(text) => body += &markup(&text, escape),
            Content::Pdf(file) => {
                files.add(&format!("IHE_PDI/R{number:07}.PDF"), &file)?;
                body += &link(&format!("R{number:07}.PDF"), "PDF");
            }
        }
    }
    if issues.len() > 1 {
        body.insert_str(0, &element("p", SEVERAL));
    }
    Ok(if body.is_empty() {
        element("p", "导出时尚无报告 / There was no report at the time of export")
    } else {
        body
    })
}

fn previews(archive: &Archive, export: &Export, files: &mut Files<'_>) -> io::Result<String> {
    let (mut body, mut count) = (element("p", "预览图不能用于诊断 / Previews are not for diagnosis"), 0_u32);
    for series in series_of(&export.objects) {
        let Some(selection) = select(&series, PREVIEWS_MAX) else { continue };
        body += &format!("{}<p>", element("h2", &selection.heading));
        for frame in selection.frames {
            let Some(jpeg) = render(archive, frame, PREVIEW_SIDE, None)? else { continue };
            count += 1;
            files.add(&format!("IHE_PDI/P{count:07}.JPG"), &jpeg)?;
            body += &format!("<img src=\"P{count:07}.JPG\" alt=\"{count}\" />\n");
        }
        body += "</p>\n";
    }
    Ok(body)
}

pub(super) fn write(archive: &Archive, export: &Export, it: &Statement, files: &mut Files<'_>) -> io::Result<()> {
    let objects = export.dicom_objects(archive)?;
    let notice = if objects.len() < export.objects.len() { element("p", TEXT_ONLY) } else { String::new() };
    let study = [notice.clone(), reports(archive, export, files)?, previews(archive, export, files)?].concat();
    files.add("IHE_PDI/INDEX.HTM", &page(it, &study))?;
    let mut body = notice;
    body += &link("IHE_PDI/INDEX.HTM", "报告和预览图 / Reports and previews");
    body += &link("README.TXT", "说明 / About these media");
    body += &element("h2", "DICOM");
    for series in series_of(&objects) {
        let first = &series[0].description;
        body += &element("p", &format!("{} {} × {}", first.modality, first.series_description, series.len()));
    }
    body += &element("h2", "核验 / Verification");
    body += &element("p", &format!("签发时间 / Issued: {}\n离线核验 / Offline: tessera verify-media", it.issued));
    if let Some(url) = &it.url {
        body += &link(
            url,
            "到医院网站核验，并查看报告是否已更正 / Verify at the hospital's site, and check for corrections",
        );
        if let Ok(code) = QrCode::new(url) {
            files.add("IHE_PDI/VERIFY.SVG", code.render::<svg::Color<'_>>().build().as_bytes())?;
            body += "<p><img src=\"IHE_PDI/VERIFY.SVG\" alt=\"QR\" width=\"240\" /></p>\n";
        }
    }
    files.add("INDEX.HTM", &page(it, &body))?;
    let readme = format!("\u{feff}{}\nTessera {}\n\n{CONTENTS}", it.hospital, env!("CARGO_PKG_VERSION"));
    files.add("README.TXT", readme.replace('\n', "\r\n").as_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::io::Write;

    use tessera_archive::reports::subject_from;
    use tessera_archive::testing::{Bench, copy_id, data_set, manifest, whole};
    use tessera_dicom::report::{self, Document};
    use tessera_federation::retrieve::wire::v1::Reading;
    use tessera_site::catalogue::{self, copies};
    use tessera_site::internal::keep_withdrawal_marks;

    use super::*;
    use crate::media::Medium;

    impl Medium for BTreeMap<String, Vec<u8>> {
        fn begin(&mut self, path: &str, _: u64) -> io::Result<&mut dyn Write> {
            let file: &mut Vec<u8> = self.entry(path.to_owned()).or_default();
            Ok(file)
        }
    }

    fn statement() -> Statement {
        Statement {
            format: String::new(),
            hospital: "县医院".into(),
            key: String::new(),
            issued: String::new(),
            patient_name: String::new(),
            study_uid: String::new(),
            study_date: String::new(),
            description: String::new(),
            copy_of: None,
            incomplete: false,
            ticket: String::new(),
            url: None,
            hashes_sha256: String::new(),
        }
    }

    #[test]
    fn media_carry_a_report_with_a_withdrawn_finding_only_as_warned_text() {
        let bench = Bench::default();
        let catalogue = bench.archive.catalogue();
        bench.device_sends(&data_set("1.2.3", "1.2.3.1.1", "chest"));
        let study = catalogue::study(catalogue.view(), "1.2.3").expect("the catalogue").expect("the study").description;
        let content = Content::Text("左侧气胸".into());
        let document =
            Document { title: "报告".into(), author: "王".into(), time: "2026-01-31 08:00".into(), content };
        let subject = subject_from(study.clone());
        let filed = [report::write_replacing(&subject, "1.2.4.1", "1.2.4", &document, &[]).expect("a report")];
        let id = copy_id("county-b", 1, 1);
        whole(&bench.archive, &id, &filed);
        let mark = Reading { first: 0, count: 0, character_set: "FINDING WITHDRAWN".into() };
        keep_withdrawal_marks(catalogue, &manifest(&id, &filed), &[mark]).expect("the mark");

        let objects = copies::objects(catalogue.view(), &id, None).expect("objects");
        let export = Export { site: id.holder.clone(), study, holder: None, is_incomplete: false, objects, mark: None };
        let mut medium: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        let mut files = Files { medium: &mut medium, hashes: String::new() };
        write(&bench.archive, &export, &statement(), &mut files).expect("the pages");

        assert!(export.dicom_objects(&bench.archive).expect("objects").is_empty());
        assert!(String::from_utf8_lossy(&medium["INDEX.HTM"]).contains(TEXT_ONLY));
        let reports = String::from_utf8_lossy(&medium["IHE_PDI/INDEX.HTM"]);
        assert!(reports.contains("左侧气胸") && reports.contains("请向检查医院核实"), "{reports}");
        assert!(!reports.contains("尚无报告"), "{reports}");
    }
}
