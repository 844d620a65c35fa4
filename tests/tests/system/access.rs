//! Policies, encounters, sensitive studies and break-glass on real nodes, with real transfers.

use serde_json::{Value, json};
use tessera_tests::{
    A, ALLIANCE, B, C, Client, Federation, Node, REGULATOR, Role, Seat, WORK_DEADLINE, cases, objects, run_cases,
    wait_until,
};

const PAIR: [Seat; 2] = [ALLIANCE[A], Seat::new("hospital-b", "SITEB", Role::Member)];
const PATIENT: &str = "hospital:SITEA/P1";
const STUDY: &str = "2.25.1";
const PASSWORD: &str = "长城 correct horse";

fn send_study(federation: &Federation, study: &str, patient_id: &str) {
    let object = json!({"StudyInstanceUID": study, "PatientID": patient_id, "IssuerOfPatientID": "SITEA",
        "PatientName": "测试^一", "Modality": "CT", "StudyDescription": "胎儿 MR"});
    federation.nodes[A].send(&[&objects(&federation.scratch.folder(study), &[object])[0].file]);
}

fn pair_with_study() -> Federation {
    let federation = Federation::found(&PAIR, &[]);
    send_study(&federation, STUDY, "P1");
    federation.settle();
    federation
}

fn physician(node: &Node, name: &str) -> Client {
    Client::new_user(node, name, &["--role", "physician"])
}

fn fetch(user: &Client) -> u16 {
    let request = json!({"study": STUDY, "patient": PATIENT, "purpose": "treatment", "holder": "hospital-a"});
    user.post("/api/v1/fetches", &request).status
}

fn can_view(user: &Client, study: &str) -> bool {
    user.get(&format!("/dicom-web/studies/{study}/metadata")).status == 200
}

fn rows(user: &Client) -> Vec<Value> {
    user.post("/api/v1/patients/history", &json!({"patient": PATIENT})).json()["studies"]
        .as_array()
        .expect("rows")
        .clone()
}

#[test]
fn an_encounter_opens_a_study_to_its_clinician_once_the_federation_approves() {
    let federation = pair_with_study();
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    let (li, wang) = (physician(requester, "li"), physician(requester, "wang"));
    let open = ["encounter", "open", "--id", PATIENT, "--clinician", "li"];
    requester.run(&open).success().says("no patient notice");

    let proposed =
        requester.run(&["policy", "set", "--encounter-access", "true"]).success().says("+encounter_access = true");
    let id = proposed.stdout.split_whitespace().last().expect("an ID").to_owned();
    federation.settle();
    holder.run(&["policy", "diff", &id]).success().says("-encounter_access = false");
    holder.run(&["policy", "approve", &id]).success().says("version 1 is in force");
    federation.settle();
    assert_eq!(fetch(&li), 403, "no notice is recorded");
    let encounter =
        li.post("/api/v1/encounters", &json!({"patient": PATIENT, "notice_given": true})).json()["id"].clone();
    assert_eq!([fetch(&wang), fetch(&li)], [403, 204]);
    assert_eq!([can_view(&li, STUDY), can_view(&wang, STUDY)], [true, false]);

    let token = requester.run(&["token", "add", "his"]).success().stdout;
    let program = Client::anonymous(requester).with_header(&format!("Authorization: Bearer {}", token.trim()));
    let prefetch = |patient: &str, encounter: &Value| {
        let request = json!({"study": STUDY, "patient": patient, "purpose": "treatment", "refresh": true, "encounter": encounter});
        program.post("/api/v1/fetches", &request)
    };
    assert_eq!(prefetch(PATIENT, &Value::Null).code(), "policy.lookup_denied");
    assert_eq!(prefetch("hospital:SITEA/P2", &encounter).code(), "encounter.other_patient");
    assert_eq!((prefetch(PATIENT, &encounter).status, can_view(&program, STUDY)), (204, false));

    let officer = Client::new_user(holder, "officer", &["--role", "privacy-officer"]);
    let disclosed = &officer.post("/api/v1/disclosures/search", &json!({})).json()["items"][0];
    assert_eq!(
        [&disclosed["user"], &disclosed["basis"], &disclosed["rules"][0]],
        ["li", "encounter", "federation/active-encounter"]
    );
    assert_eq!(disclosed["policies"][4], json!({"name": "access-settings", "version": 1}));
    holder
        .run(&["policy", "explain", STUDY])
        .success()
        .says("in an encounter  allowed: encounter (federation rule active-encounter)");

    requester.run(&["encounter", "close", encounter.as_str().expect("an ID")]).success();
    assert_eq!((can_view(&li, STUDY), fetch(&li)), (false, 403));
    requester.run(&[&open[..], &["--notice-given"]].concat()).success();
    assert_eq!(fetch(&li), 204);
    holder.run(&["consent", "opt-out", "--id", PATIENT]).success().says("certified").says("another identity document");
    federation.settle();
    assert_eq!((can_view(&li, STUDY), fetch(&li)), (false, 403));
}

#[test]
fn a_doctor_who_opens_thirty_strangers_alerts_both_hospitals() {
    let federation = Federation::found(&PAIR, &[]);
    let holder = &federation.nodes[A];
    let requester = &federation.nodes[B];
    let stranger = |number| {
        json!({"StudyInstanceUID": format!("2.25.{number}"), "PatientID": format!("P{number}"),
            "IssuerOfPatientID": "SITEA", "PatientName": format!("测试^{number}"), "Modality": "CT"})
    };
    let samples = objects(&federation.scratch.folder("strangers"), &Vec::from_iter((1..=30).map(stranger)));
    holder.send(&Vec::from_iter(samples.iter().map(|sample| &sample.file)));
    let proposed = requester.run(&["policy", "set", "--encounter-access", "true"]).success();
    federation.settle();
    holder.run(&["policy", "approve", proposed.stdout.split_whitespace().last().expect("an ID")]).success();
    federation.settle();

    let snooper = physician(requester, "li");
    for number in 1..=30 {
        let patient = format!("hospital:SITEA/P{number}");
        snooper.post("/api/v1/encounters", &json!({"patient": patient, "notice_given": true}));
        let request = json!({"study": format!("2.25.{number}"), "patient": patient, "purpose": "treatment"});
        assert_eq!(snooper.post("/api/v1/fetches", &request).status, 204);
    }
    let review = |node: &Node| {
        Client::new_user(node, "officer", &["--role", "privacy-officer"]).get("/api/v1/access-reviews").json()
    };
    let user = &review(requester)["users"][0];
    let patients = user["patients"].as_array().map(Vec::len);
    assert_eq!(json!([user["user"], patients, user["is_alerted"]]), json!(["li", 30, true]));
    let hospital = &review(holder)["hospitals"][0];
    assert_eq!(json!([hospital["requester"], hospital["patients"]]), json!(["hospital-b", 30]));
    for (node, code) in [(requester, "access.self_declared"), (holder, "access.unusual_volume")] {
        node.run(&["doctor"]);
        node.await_status(code, |status| status["findings"].to_string().contains(code));
    }
}

#[test]
fn stricter_privacy_needs_a_colleague_for_another_hospitals_patient_id() {
    let federation = pair_with_study();
    let holder = &federation.nodes[A];
    let requester = &federation.nodes[B];
    let core = Client::new_user(holder, "it", &["--role", "administrator"]);
    let settings = json!({"name": "privacy-settings", "text": "strict_privacy = true\n"});
    assert_eq!(core.post("/api/v1/policy-proposals", &settings).json()["state"], "in-force");
    federation.settle();

    let li = physician(requester, "li");
    let history = || li.post("/api/v1/patients/history", &json!({"patient": PATIENT}));
    assert_eq!(history().code(), "policy.foreign_patient_id");
    let admin = Client::new_user(requester, "it", &["--role", "administrator"]);
    admin.post("/api/v1/users", &json!({"name": "nurse", "roles": ["nurse"], "password": PASSWORD})).json();
    let confirm = |password: &str| {
        let confirmation = json!({"patient": PATIENT, "second_person": {"name": "nurse", "password": password}});
        li.post("/api/v1/look-confirmations", &confirmation)
    };
    assert_eq!(confirm("a wrong password").code(), "break_glass.wrong_second_person");
    assert_eq!(history().code(), "policy.foreign_patient_id");
    assert_eq!(confirm(PASSWORD).status, 204);
    assert_eq!(rows(&li).len(), 1);

    let officer = Client::new_user(holder, "officer", &["--role", "privacy-officer"]);
    wait_until("both nodes to state that they enforce it", WORK_DEADLINE, || {
        (officer.get("/api/v1/access-reviews").json()["nodes_not_enforcing"] == json!([])).then_some(())
    });
}

fn a_rules_file_reads_the_same_however_it_was_saved_and_applies_without_a_restart(federation: &Federation) {
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    federation.allow(A, B, PATIENT);
    let li = physician(requester, "li");
    let text = "// 仅限主治医师\n@id(\"rest\") permit (principal, action, resource);\n\
                @id(\"needs-title\") forbid (principal, action, resource)\n\tunless { principal has title };\n";
    let windows = text.replace('\n', "\r\n");
    let utf16: Vec<u8> = format!("\u{feff}{windows}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let propose = |bytes: &[u8]| {
        let file = federation.scratch.file("rules.cedar", bytes);
        holder.run(&["policy", "propose", "site-rules", &file.display().to_string()])
    };
    propose(text.replace("principal has title }", "principal.titel == \"chief\" }").as_bytes())
        .exits_with(1)
        .says("line 4");
    propose(b"PK\x03\x04\0\0").exits_with(1).says("not a plain text file");
    let empty = federation.scratch.file("settings.toml", "\u{feff}\r\n").display().to_string();
    holder.run(&["policy", "propose", "access-settings", &empty]).exits_with(1).says("the settings are empty");
    propose(text.as_bytes()).success().says("site-rules version 1 is in force");
    let shown = holder.run(&["policy", "show", "site-rules"]).success().stdout;
    for saved in
        [format!("\u{feff}{windows}").as_bytes(), &encoding_rs::GBK.encode(&windows).0, &utf16, shown.as_bytes()]
    {
        propose(saved).exits_with(1).says("the same as the version in force");
    }
    assert_eq!(fetch(&li), 403);
    requester.run(&["user", "set", "li", "--title", "attending"]).success();
    assert_eq!(fetch(&li), 204);
}

#[test]
fn a_hidden_study_leaves_other_sites_and_opens_only_by_a_consent_that_names_it() {
    let federation = pair_with_study();
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    federation.allow(A, B, PATIENT);
    let (li, own) = (physician(requester, "li"), physician(holder, "own"));
    assert_eq!(fetch(&li), 204);

    let rule = ["sensitive", "add-rule", "产科", "--description", "早孕，胎儿", "--visibility", "existence-only"];
    holder.run(&rule).success().says("早孕, 胎儿");
    wait_until("a restricted row", WORK_DEADLINE, || rows(&li).iter().any(|row| row["study_uid"] == "").then_some(()));
    assert!(!can_view(&li, STUDY), "the erasure closes the copy");
    let ask = json!({"patient": PATIENT, "holder": "hospital-a", "purpose": "treatment"});
    assert_eq!(li.post("/api/v1/patients/restricted-studies", &ask).json()[0]["description"], "胎儿 MR");
    assert_eq!((fetch(&li), can_view(&li, STUDY)), (204, true));
    assert_eq!(rows(&li)[0]["study_uid"], STUDY);
    assert_eq!(li.get(&format!("/dicom-web/studies/{STUDY}/metadata?patient={PATIENT}")).status, 200);

    holder.run(&["sensitive", "set", STUDY, "--visibility", "hidden", "--reason", "患者要求"]).success();
    federation.settle();
    assert_eq!((rows(&li), can_view(&li, STUDY), fetch(&li)), (vec![], false, 404));
    assert_eq!((&rows(&own)[0]["visibility"], can_view(&own, STUDY)), (&json!("hidden"), true));
    holder
        .run(&["consent", "grant", "--id", PATIENT, "--to-site", "hospital-b", "--study", STUDY, "--form", "F-7"])
        .success();
    federation.settle();
    assert_eq!((fetch(&li), can_view(&li, STUDY), rows(&li).len()), (204, true, 1));
    an_upload_into_the_copy_is_committed_and_never_registered(&federation, &li);
    holder.run(&["consent", "opt-out", "--id", PATIENT, "--site", "hospital-b"]).success();
    federation.settle();
    assert_eq!((can_view(&li, STUDY), rows(&li)), (false, vec![]));
}

fn a_rebuilt_archive_keeps_its_sensitivity_rules_and_overrides(federation: &mut Federation) {
    let holder = &mut federation.nodes[A];
    holder.run(&["sensitive", "add-rule", "产科", "--description", "胎儿", "--visibility", "existence-only"]).success();
    let set = ["sensitive", "set", STUDY, "--visibility", "Hidden", "--mark", "HIV，genetics", "--reason", "患者要求"];
    holder.run(&set).success().says("hiv").says("genetics");
    holder.kill();
    std::fs::remove_dir_all(holder.directory.join("archive/db")).expect("removed");
    holder.run(&["rebuild-archive"]).success().says("Recovered the sensitivity rules");
    holder.start();
    holder.run(&["sensitive", "rules"]).success().says("产科");
    let explain = ["policy", "explain", STUDY];
    wait_until("the study in the catalogue", WORK_DEADLINE, || (holder.run(&explain).code == Some(0)).then_some(()));
    holder.run(&explain).says("hidden");
}

#[test]
fn break_glass_works_without_the_core_and_reaches_the_regulator_afterwards() {
    let clinics = [Seat::new("hospital-a", "SITEA", Role::Member), PAIR[B], ALLIANCE[C], ALLIANCE[REGULATOR]];
    let mut federation = Federation::found(&clinics, &["--freshness-limit-ms", "3000"]);
    federation.nodes[C].kill();
    send_study(&federation, STUDY, "P1");
    let (holder, requester) = (&federation.nodes[A], &federation.nodes[B]);
    let (li, wang) = (physician(requester, "li"), physician(requester, "wang"));
    let admin = Client::new_user(requester, "admin", &["--role", "administrator"]);
    admin.post("/api/v1/users", &json!({"name": "nurse", "roles": ["nurse"], "password": PASSWORD})).json();
    holder.await_status("a stale ledger", |status| status["freshness_ms"].as_u64() > Some(3_000));

    let request = |proof: Value| {
        let mut body = json!({"patient": PATIENT, "holder": "hospital-a", "reason": "车祸昏迷，疑似颅内出血"});
        body.as_object_mut().expect("an object").extend(proof.as_object().expect("an object").clone());
        li.post("/api/v1/break-glass", &body)
    };
    let person = |name: &str, password: &str| json!({"second_person": {"name": name, "password": password}});
    for (proof, expected) in [
        (json!({}), "request.invalid_field"),
        (json!({"code": "123456"}), "break_glass.no_authenticator"),
        (person("nurse", "wrong"), "break_glass.wrong_second_person"),
        (person("LI", PASSWORD), "break_glass.invalid_second_person"),
    ] {
        assert_eq!(request(proof).code(), expected);
    }
    let case = request(person("nurse", PASSWORD)).json();
    assert_eq!([&case["state"], &case["studies"][0]["patient_name"]], ["answered", "测试^一"]);
    let id = case["id"].as_str().expect("an ID");
    let fetch =
        |user: &Client| user.post(&format!("/api/v1/break-glass/{id}/fetches"), &json!({"study": STUDY})).status;
    assert_eq!([fetch(&wang), fetch(&li)], [404, 204]);
    assert_eq!([can_view(&li, STUDY), can_view(&wang, STUDY)], [true, false]);
    holder.run(&["status"]).success().says("1 break-glass cases await review");
    holder.run(&["break-glass", "list"]).success().says("车祸昏迷").says("confirmed by nurse");
    holder.run(&["break-glass", "review", id, "--justified"]).success();
    requester.run(&["break-glass", "review", id, "--unjustified", "--note", "test"]).success();
    assert!(!can_view(&li, STUDY));

    federation.nodes[C].start();
    federation.settle();
    let regulator = Client::new_user(&federation.nodes[3], "regulator", &["--role", "regulator"]);
    let figures = wait_until("the regulator's figures", WORK_DEADLINE, || {
        let figures = regulator.get("/api/v1/statistics").json();
        (figures["break_glass"][0]["reviewed"] == 1 && figures["break_glass"][0]["cases"] == 1).then_some(figures)
    });
    assert_eq!(
        (&figures["disclosures"][0]["basis"], &figures["disclosures"][0]["count"]),
        (&json!("break-glass"), &json!(1))
    );
}

fn an_upload_into_the_copy_is_committed_and_never_registered(federation: &Federation, reader: &Client) {
    let (node, scratch, sop, class) =
        (&federation.nodes[B], &federation.scratch, "2.25.1.7.1", "1.2.840.10008.5.1.4.1.1.7");
    let saved = json!({"StudyInstanceUID": STUDY, "SeriesInstanceUID": "2.25.1.7", "SOPInstanceUID": sop,
        "SOPClassUID": class, "PatientID": "P1", "IssuerOfPatientID": "SITEA", "PatientName": "测试^一"});
    let saved = std::fs::read(&objects(&scratch.folder("saved"), &[saved])[0].file).expect("a file");
    let body = [&b"--PART\r\nContent-Type: application/dicom\r\n\r\n"[..], &saved, b"\r\n--PART--\r\n"].concat();
    let uploader = Client::new_user(node, "zhao", &["--role", "radiologist"]);
    let uploader = uploader.with_header("Content-Type: multipart/related; type=\"application/dicom\"; boundary=PART");
    let reply = uploader.upload("/dicom-web/studies", &scratch.file("upload", body));
    assert_eq!(reply.status, 200, "{}", reply.text);
    assert!(reader.get(&format!("/dicom-web/studies/{STUDY}/instances")).text.contains(sop));
    assert_eq!(federation.settle()[B]["studies"], 0);
    assert!(federation.nodes[A].history(PATIENT).iter().all(|it| !it.to_string().contains("hospital-b")));
    let commit = json!({"do": "commit", "transaction": "2.25.91", "objects": [[class, sop]], "stay": true});
    let [report] = crate::dimse::Workstation::register(node).perform([commit]);
    assert_eq!(report["ReferencedSOPSequence"][0]["ReferencedSOPInstanceUID"], sop, "{report}");
}

#[test]
fn a_full_list_of_restricted_studies_has_the_newest_and_says_that_it_is_cut() {
    let federation = pair_with_study();
    let (holder, li) = (&federation.nodes[A], physician(&federation.nodes[B], "li"));
    federation.allow(A, B, PATIENT);
    holder.run(&["sensitive", "add-rule", "产科", "--description", "胎儿", "--visibility", "existence-only"]).success();
    let older = Vec::from_iter((1920..2020).map(|year| {
        json!({"StudyInstanceUID": format!("2.25.{year}"), "PatientID": "P1", "IssuerOfPatientID": "SITEA",
            "PatientName": "测试^一", "Modality": "CT", "StudyDescription": "胎儿 MR", "StudyDate": format!("{year}0101")})
    }));
    let samples = objects(&federation.scratch.folder("older"), &older);
    holder.send(&Vec::from_iter(samples.iter().map(|it| it.file.as_path())));
    federation.settle();
    let ask = json!({"patient": PATIENT, "holder": "hospital-a", "purpose": "treatment"});
    let offered = li.post("/api/v1/patients/restricted-studies", &ask).json();
    let marked = offered.as_array().expect("a list").iter().filter(|it| it["truncated"] == true);
    assert_eq!(Vec::from_iter(marked.map(|it| &it["study"])), ["2.25.1921"]);
    assert_eq!(offered[0]["study"], STUDY);

    let pages = "/api/v1/patients/restricted-studies/pages?limit=100";
    let first = li.post(pages, &ask).json();
    let last = li.post(&format!("{pages}&cursor={}", first["next"].as_str().expect("a cursor")), &ask).json();
    assert_eq!(json!([last["items"][0]["study"], last["next"], last["truncated"]]), json!(["2.25.1920", null, false]));
}

#[test]
fn rules_apply_at_once_and_outlast_a_rebuild() {
    run_cases(
        pair_with_study(),
        cases![
            a_rules_file_reads_the_same_however_it_was_saved_and_applies_without_a_restart,
            a_rebuilt_archive_keeps_its_sensitivity_rules_and_overrides
        ],
    );
}
