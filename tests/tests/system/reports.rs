//! Reports: attached in every format and by every way in, and read at another site without the images.

use serde_json::{Value, json};
use tessera_tests::{A, B, Client, Federation, Outcome, dcmtk, files_below};

use crate::recognition::SEATS;
use crate::recognition::studies::{PATIENT, SLICES, Study, await_study, base64, chest, file, list, store, text};

const STUDY: Study = chest("2.25.1");
const OTHER: Study = chest("2.25.2");
const FINDINGS: &str = "影像所见：右肺上叶见 4 mm 结节。\n诊断意见：建议随访。";
/// Four by command, three by API and two by C-STORE.
const REPORTS: u32 = 9;

fn pdf(mark: &str) -> String {
    format!("%PDF-1.4\n% {mark}\n1 0 obj<</Type/Catalog>>endobj\ntrailer<</Root 1 0 R>>\n%%EOF\n")
}

/// A Basic Text SR of the study, written by DCMTK.
fn structured_report(federation: &Federation, study: Study, number: u32, finding: &str) -> String {
    let concept = |code: &str, meaning: &str| {
        format!(
            "(0040,a043) SQ\n(fffe,e000) na\n(0008,0100) SH [{code}]\n(0008,0102) SH [LN]\n(0008,0104) LO [{meaning}]\n\
             (fffe,e00d) na\n(fffe,e0dd) na\n"
        )
    };
    let (uid, title, heading) = (study.uid, concept("18748-4", "Imaging Report"), concept("59776-5", "Findings"));
    let dump = format!(
        "(0008,0005) CS [ISO_IR 192]\n(0008,0016) UI [1.2.840.10008.5.1.4.1.1.88.11]\n\
         (0008,0018) UI [{uid}.8.{number}]\n(0008,0060) CS [SR]\n\
         (0010,0010) PN [CESHI^HUANZHE]\n(0010,0020) LO [P1]\n(0010,0021) LO [SITEA]\n\
         (0020,000d) UI [{uid}]\n(0020,000e) UI [{uid}.8]\n(0040,a040) CS [CONTAINER]\n{title}\
         (0040,a730) SQ\n(fffe,e000) na\n(0040,a010) CS [CONTAINS]\n(0040,a040) CS [TEXT]\n{heading}\
         (0040,a160) UT [{finding}]\n(fffe,e00d) na\n(fffe,e0dd) na\n"
    );
    let report = file(federation, &format!("{uid}-{number}.dcm"), "");
    dcmtk("dump2dcm", &["+te", &file(federation, "report.dump", dump), &report]).success();
    report
}

fn attach_by_command(federation: &Federation) {
    let attach = |file: &str, title: &str| -> Outcome {
        federation.nodes[A].run(&["report", "attach", "--study", STUDY.uid, file, "--title", title, "--user", "zhao"])
    };
    let gbk = file(federation, "gbk.txt", encoding_rs::GBK.encode(FINDINGS).0);
    attach(&gbk, "GBK").success().says("attached");
    attach(&gbk, "GBK").success().says("has this report already");
    attach(&file(federation, "utf8.txt", FINDINGS), "UTF-8").success();
    attach(&file(federation, "command.pdf", pdf("command")), "PDF").success();
    attach(&structured_report(federation, STUDY, 1, "命令行报告"), "").success();
    for (refused, cause) in [
        (file(federation, "empty.txt", ""), "is empty"),
        (file(federation, "report.docx", b"PK\x03\x04"), "export it as PDF"),
        (structured_report(federation, OTHER, 1, "另一检查"), "belongs to the study 2.25.2"),
    ] {
        attach(&refused, "refused").exits_with(1).says(cause);
    }
}

fn attach_by_api(federation: &Federation) {
    let radiologist = Client::new_user(&federation.nodes[A], "zhao", &["--role", "radiologist"]);
    for report in [
        json!({"study": STUDY.uid, "text": FINDINGS, "title": "API"}),
        json!({"study": STUDY.uid, "file": base64(&file(federation, "api.pdf", pdf("api")))}),
        json!({"study": STUDY.uid, "file": base64(&structured_report(federation, STUDY, 2, "接口报告"))}),
    ] {
        assert_eq!(radiologist.post("/api/v1/reports", &report).json()["is_new"], true, "{report}");
    }
}

fn attach_by_c_store(federation: &Federation, image: &str) {
    let (plain, encapsulated) = (file(federation, "device.pdf", pdf("device")), file(federation, "pdf.dcm", ""));
    dcmtk("pdf2dcm", &["--study-from", image, "--key", "0010,0021=SITEA", &plain, &encapsulated]).success();
    federation.nodes[A].send(&[encapsulated, structured_report(federation, STUDY, 3, "设备报告")]);
}

fn assert_all_are_read(federation: &Federation, reports: &Value) {
    let reports = list(reports);
    assert_eq!(reports.len(), REPORTS as usize, "{reports:#?}");
    for title in ["GBK", "UTF-8", "API"] {
        let report = reports.iter().find(|it| it["title"] == title).unwrap_or_else(|| panic!("{title}: {reports:#?}"));
        assert!(text(&report["text"]).contains(FINDINGS) && report["author"] == "zhao", "{report:#}");
    }
    for finding in ["命令行报告", "接口报告", "设备报告"] {
        let has_it = |it: &Value| it["format"] == "text" && text(&it["text"]).contains(finding);
        assert!(reports.iter().any(has_it), "{finding}: {reports:#?}");
    }
    for mark in ["command", "api", "device"] {
        let original = base64(&file(federation, "original.pdf", pdf(mark)));
        assert!(reports.iter().any(|it| it["pdf"] == original.as_str()), "{mark}: {reports:#?}");
    }
}

#[test]
fn another_site_reads_reports_without_the_images_and_only_with_consent() {
    let federation = Federation::found(&SEATS[..2], &[]);
    let (a, b) = (&federation.nodes[A], &federation.nodes[B]);
    let images = store(&federation, A, &[STUDY, OTHER]);
    attach_by_command(&federation);
    attach_by_api(&federation);
    attach_by_c_store(&federation, &images[0].display().to_string());
    await_study(b, STUDY.uid, |it| it["objects"] == SLICES + REPORTS && it["assessment"]["has_report"] == true);
    assert_all_are_read(&federation, &a.ask(&["report", "show", "--study", STUDY.uid]));

    let doctor = Client::new_user(b, "li", &["--role", "physician"]);
    let search = |study: Study| doctor.post("/api/v1/reports/search", &json!({"study": study.uid, "patient": PATIENT}));
    let show = ["report", "show", "--study", STUDY.uid, "--id", PATIENT];
    let assert_refused = || {
        b.run(&show).exits_with(1).says("refused");
        assert_eq!(search(STUDY).status, 403);
        b.run(&show[..4]).exits_with(1).says("patient's identifier");
    };
    assert_refused();

    federation.allow(A, B, PATIENT);
    federation.settle();
    assert_all_are_read(&federation, &search(STUDY).json());
    assert_eq!(search(OTHER).json(), json!([]));
    let saved = federation.scratch.path().join("saved");
    assert_all_are_read(&federation, &b.ask(&[&show[..], &["--to", &saved.display().to_string()]].concat()));
    assert_eq!(files_below(&saved).len(), 3, "the PDF files are saved");

    // A fetch resumes from what is here, so it shows that no image had come with the reports.
    assert!(b.history(PATIENT).iter().all(|study| study["copy_here"] == false));
    let [with_reports, without] = [STUDY, OTHER].map(|study| b.ask(&["fetch", study.uid, "--id", PATIENT]));
    let transferred =
        |done: &Value| done["bytes"].as_u64().zip(done["resumed_bytes"].as_u64()).map(|(all, had)| all - had);
    assert_eq!(without["resumed_bytes"], 0);
    assert_eq!(transferred(&with_reports), without["bytes"].as_u64(), "both studies' images have the same size");

    a_measurement_stays_an_annotation_and_is_no_report(&federation, &doctor);

    b.run(&["consent", "revoke", text(&b.ask(&["consent", "list", "--id", PATIENT])[0]["consent"])]).success();
    federation.settle();
    assert_refused();
    a_named_algorithms_pdf_is_no_report(&federation, &images.last().expect("an image").display().to_string());
    reports_are_withdrawn_and_stay_behind_in_a_move(&federation);
}

fn a_measurement_stays_an_annotation_and_is_no_report(federation: &Federation, doctor: &Client) {
    let saved = structured_report(federation, OTHER, 5, "测量");
    federation.nodes[B].send(std::slice::from_ref(&saved));
    assert_eq!(federation.nodes[B].status().expect("a status")["objects"], 0);
    for part in ["series", "instances", "metadata"] {
        let listed = doctor.get(&format!("/dicom-web/studies/{}/{part}", OTHER.uid)).json();
        assert!(listed.to_string().contains("2.25.2.8"), "{part}: {listed}");
    }
    assert_eq!(doctor.get("/fhir/DiagnosticReport/2.25.2").status, 404);
    dcmtk("dcmodify", &["-nb", "-m", "(0040,a043)[0].(0008,0100)=126000", &saved]).success();
    federation.nodes[A].send(&[saved]);
    assert_eq!(federation.nodes[A].ask(&["report", "show", "--study", OTHER.uid]), json!([]));
}

fn reports_are_withdrawn_and_stay_behind_in_a_move(federation: &Federation) {
    let (a, resent) = (&federation.nodes[A], structured_report(federation, STUDY, 3, "设备报告"));
    let count = || list(&a.ask(&["report", "show", "--study", STUDY.uid])).len() as u32;
    a.run(&["report", "withdraw", "--study", STUDY.uid, "2.25.1.8.3", "--reason", "写错"]).success().says("withdrawn");
    a.run(&["report", "attach", "--study", STUDY.uid, &resent]).exits_with(1).says("was withdrawn");
    a.send(&[resent]);
    assert_eq!(count(), REPORTS - 1);
    let move_to = |id, more: &[&str]| {
        a.run(&[&["identity", "move", STUDY.uid, "--patient-id", id, "--reason", "选错患者"], more].concat())
    };
    move_to("P9", &["--dry-run"]).success().says("接口报告");
    move_to("P9", &["--keep-report", "2.25.1.8.2"]).success().says("): kept").says("): retired");
    assert_eq!(count(), 1);
    move_to("P1", &[]).success();
    assert_eq!(count(), REPORTS - 1);
}

fn a_named_algorithms_pdf_is_no_report(federation: &Federation, image: &str) {
    let (a, plain, result) =
        (&federation.nodes[A], file(federation, "ai.pdf", pdf("ai")), file(federation, "ai.dcm", ""));
    let keys = ["--key", "0010,0021=SITEA", "--key", "0008,1090=LungView 2"];
    dcmtk("pdf2dcm", &[&["--study-from", image], &keys[..], &[&plain, &result]].concat()).success();
    a.send(&[result]);
    federation.allow(A, B, PATIENT);
    federation.settle();
    for (change, is_report) in
        [(&[][..], true), (&["--add", " lungview 2"], false), (&["--remove", "LungView 2"], true)]
    {
        a.run(&[&["report", "algorithms"], change].concat()).success();
        await_study(&federation.nodes[B], OTHER.uid, |it| {
            it["objects"] == SLICES + 2 && it["assessment"]["has_report"] == is_report
        });
        let counts = [STUDY, OTHER].map(|it| list(&a.ask(&["report", "show", "--study", it.uid])).len() as u32);
        assert_eq!(counts, [REPORTS, u32::from(is_report)]);
        let fetched = federation.nodes[B].ask(&["report", "show", "--study", OTHER.uid, "--id", PATIENT]);
        assert_eq!(list(&fetched).len(), usize::from(is_report), "{change:?}");
    }
    a.run(&["report", "algorithms", "--add", " "]).exits_with(1).says("1 to 64");
}
