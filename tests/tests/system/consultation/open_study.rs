//! What a node knows of a reader's viewing, and an open study that gets another series.

use serde_json::{Value, json};
use tessera_tests::{Federation, days_ago, objects};

use super::{CASES, COUNTY, Expert, FINDINGS, PRIOR, SEATS, STUDY, TOWNSHIP, enrol, request};
use crate::recognition::studies::{PATIENT, SLICES, Study, await_value, list, store, text};

fn get(expert: &Expert, study: Study, path: &str) -> Value {
    expert.client.get(&format!("/dicom-web/studies/{}/{path}", study.uid)).json()
}

fn only_pixels_count_as_sent(expert: &Expert, id: &str) {
    let is_unseen = || {
        let check = json!({"text": {"findings": FINDINGS, "impression": "请结合临床。"}});
        let warnings = expert.client.post(&format!("{CASES}/{id}/report-checks"), &check).json();
        list(&warnings).iter().any(|it| it["kind"] == "unseen")
    };
    let metadata = get(expert, STUDY, "metadata");
    let [series, instance] = ["0020000E", "00080018"].map(|tag| text(&metadata[0][tag]["Value"][0]));
    let mut download = expert.client.clone();
    download.options.extend(["--output".to_owned(), "/dev/null".to_owned()]);
    for (part, expected) in [("metadata", true), ("thumbnail", true), ("frames/1", false)] {
        let path = format!("/dicom-web/studies/{}/series/{series}/instances/{instance}/{part}", STUDY.uid);
        assert_eq!((download.get(&path).status, is_unseen()), (200, expected), "{part}");
    }
}

fn it_stays_open_while_a_series_arrives(federation: &Federation, expert: &Expert, id: &str, study: Study) {
    let fetch =
        || expert.client.post(&format!("{CASES}/{id}/fetches"), &json!({"study": study.uid, "wait": "viewable"}));
    it_gets_the_series(federation, expert, study, || fetch().status < 300);
}

fn it_gets_the_series(federation: &Federation, expert: &Expert, study: Study, fetch: impl Fn() -> bool) {
    assert!(fetch());
    let watched = format!("arrival?stamp={}", text(&get(expert, study, "arrival")["stamp"]));
    let look = || {
        let status = get(expert, study, &watched);
        assert_ne!(status["state"], "closed", "{status}");
        json!([status["outgrown"], list(&get(expert, study, "metadata")).len()])
    };
    let mut slice = study.slices(SEATS[TOWNSHIP].issuer).remove(0);
    slice["SeriesInstanceUID"] = format!("{}.77", study.uid).into();
    slice["SOPInstanceUID"] = format!("{}.77.1", study.uid).into();
    federation.nodes[TOWNSHIP].send(&[&objects(&federation.scratch.folder(study.uid), &[slice])[0].file]);
    await_value("the notice of the new series", look, |it| it[0] == true);
    await_value("the new version", || fetch().into(), |it| *it == true);
    assert_eq!(look(), json!([true, SLICES + 1]));
}

#[test]
fn a_case_and_a_referral_stay_readable_and_the_node_knows_what_it_sent() {
    let federation = Federation::found(&SEATS, &[]);
    store(&federation, TOWNSHIP, &[STUDY, PRIOR]);
    let ([resident, senior], township) = (enrol(&federation), &federation.nodes[TOWNSHIP]);
    let case = township.ask(&request(&[]));
    let id = text(&case["summary"]["id"]);
    resident.accept(id);
    only_pixels_count_as_sent(&resident, id);
    it_stays_open_while_a_series_arrives(&federation, &resident, id, STUDY);

    let letter = json!({
        "patient": "P1", "to": "county", "kind": "treatment", "wanted": "呼吸内科", "reason": "肺结节",
        "date": days_ago(0), "agreement": "verbal", "studies": [PRIOR.uid],
    });
    let doctor = Expert::new(township, "doctor", "attending").client;
    let referral = doctor.post("/api/v1/patient-referrals", &letter).json();
    let id = text(&referral["summary"]["id"]);
    let path = format!("/api/v1/patient-referrals/{id}");
    await_value("the referral", || senior.client.get(&path).status.into(), |it| *it == 200);
    it_stays_open_while_a_series_arrives(&federation, &senior, id, PRIOR);
    super::booking::a_slot_becomes_an_order(&federation.nodes[COUNTY], &senior.client, &doctor);
}

#[test]
fn a_study_that_was_opened_before_gets_its_later_series_and_still_opens_without_its_holder() {
    let mut federation = Federation::found(&SEATS[..=TOWNSHIP], &[]);
    store(&federation, TOWNSHIP, &[STUDY]);
    federation.allow(TOWNSHIP, COUNTY, PATIENT);
    let doctor = Expert::new(&federation.nodes[COUNTY], "doctor", "attending");
    let wanted = json!({"study": STUDY.uid, "patient": PATIENT, "purpose": "treatment"});
    let fetch = || doctor.client.post("/api/v1/fetches", &wanted).status < 300;
    it_gets_the_series(&federation, &doctor, STUDY, fetch);

    let watched = format!("arrival?stamp={}", text(&get(&doctor, STUDY, "arrival")["stamp"]));
    assert_eq!(get(&doctor, STUDY, &watched)["outgrown"], Value::Null);
    let report = crate::recognition::studies::file(&federation, "report.txt", FINDINGS);
    federation.nodes[TOWNSHIP].run(&["report", "attach", "--study", STUDY.uid, &report]).success();
    await_value("the notice of the report", || get(&doctor, STUDY, &watched), |it| it["outgrown"] == true);
    federation.nodes[TOWNSHIP].kill();
    assert!(fetch());
}
