//! Consultations between real nodes: from the roster to a corrected report and its figures, and hosted reading without
//! the core.

mod booking;
mod document;
mod open_study;
mod pinned_evidence;
mod quality;
mod results;
mod signatures;

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Command;
use std::sync::mpsc::{Receiver, channel};

use serde_json::{Value, json};
use tessera_tests::{
    ALLIANCE, Client, Federation, Node, REGULATOR, Reply, Role, Scratch, Seat, WORK_DEADLINE, days_ago, dcmtk,
    files_with, objects, run, stored_below, stored_with, tests_folder,
};

use crate::hl7::PID;
use crate::hl7::feed::{Feed, segment};
use crate::recognition::studies::{SLICES, Study, await_value, base64, chest, file, list, store, text};

/// The province is the whole core, and takes part in no case.
pub const SEATS: [Seat; 4] = [
    Seat::new("province", "PROVINCE", Role::Core),
    Seat::new("county", "COUNTY", Role::Member),
    Seat::new("township", "TOWNSHIP", Role::Member),
    ALLIANCE[REGULATOR],
];
const PROVINCE: usize = 0;
pub const COUNTY: usize = 1;
pub const TOWNSHIP: usize = 2;
const OBSERVER: usize = 3;

pub const CASES: &str = "/api/v1/consultations";
const STUDY: Study = chest("2.25.341");
const PRIOR: Study = Study { days_ago: 400, ..chest("2.25.342") };
const UNRELATED: Study = Study { days_ago: 200, body_part: "HEAD", description: "头颅CT平扫", ..chest("2.25.343") };

const ROSTER: &str = "工号,姓名,职称,医院层级,医院等级,执业证有效期,CT上岗证,专业\r\n\
    resident,测试住院医,住院医师,县级,二级甲等,长期,有,胸部\r\n\
    senior,测试副主任,副主任医师,县级,二级甲等,长期,有,胸部\r\n";

const QUESTION: &str = "请明确胸痛原因";
const HISTORY: &str = "突发胸痛两小时";
const ATTACHMENT: &str = "D-二聚体升高（示例化验单）";
const CRITICAL: &str = "肺动脉主干见充盈缺损";
const FINDINGS: &str = "肺动脉主干增宽，其内密度不均。";
const TABLE: &str = "\t左侧\t右侧\n测试·𬱖𠮷\t\t29 mm";
const TABLE_WITH_BARS: [&str; 2] = ["│            │ 左侧 │ 右侧  │", "│ 测试·𬱖𠮷 │      │ 29 mm │"];
const IMPRESSION: &str = "考虑急性肺栓塞。";
const CORRECTED: &str = "考虑急性肺栓塞，伴少量心包积液。";
const REASON: &str = "补充遗漏的心包积液";

/// One of the county's radiologists.
pub struct Expert {
    name: &'static str,
    password: String,
    pub client: Client,
}

impl Expert {
    fn new(county: &Node, name: &'static str, title: &str) -> Self {
        let printed = county.run(&["user", "add", name, "--role", "radiologist", "--title", title]).success().stdout;
        let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password").to_owned();
        Self { name, client: Client::anonymous(county).signed_in(name, &password), password }
    }

    fn case(&self, id: &str) -> Value {
        serde_json::from_str(&self.client.get(&format!("{CASES}/{id}")).text).expect("JSON")
    }

    fn act(&self, id: &str, action: &Value) -> Value {
        self.client.post(&format!("{CASES}/{id}/actions"), action).json()
    }

    /// Waits until the next case is reserved, and returns its ID.
    #[track_caller]
    pub fn reserve(&self) -> String {
        let next = || -> Value {
            let reply = self.client.post(&format!("{CASES}/next"), &json!({"ahead": true}));
            serde_json::from_str(&reply.text).expect("JSON")
        };
        text(&await_value("a reservation", next, |it| it["studies"][0].is_string())["id"]).to_owned()
    }

    /// Waits until the case's studies have arrived without being asked for, and accepts it. An outline is accepted first.
    #[track_caller]
    pub fn accept(&self, id: &str) -> Value {
        let accept = || self.act(id, &json!({"action": "accept"}));
        let offer = await_value("the offer", || self.case(id), |it| it["studies"].is_array());
        let accepted = (offer["outline"] == true).then(accept);
        let is_ready = |it: &Value| it["studies"].as_array().is_some_and(|all| all.iter().all(|it| it["here"] == true));
        await_value(&format!("the prefetch for {}", self.name), || self.case(id), is_ready);
        assert_eq!(self.client.get(&format!("{CASES}?list=worklist")).json()["items"][0]["id"], id);
        accepted.unwrap_or_else(accept)
    }

    #[track_caller]
    fn submit(&self, id: &str, impression: &str, reason: &str) {
        let findings = format!("{TABLE}\n{FINDINGS}");
        let report = json!({"text": {"findings": findings, "impression": impression}, "reason": reason});
        let outcome = self.client.post(&format!("{CASES}/{id}/reports"), &report).json();
        assert_eq!(outcome, json!({"submitted": true, "warnings": []}));
    }

    /// Whether DICOMweb gives the study's metadata and its images. Anything but both or a refusal of both fails.
    #[track_caller]
    fn opens(&self, study: Study) -> bool {
        let path = format!("/dicom-web/studies/{}", study.uid);
        let mut download = self.client.clone();
        download.options.extend(["--output".to_owned(), "/dev/null".to_owned()]);
        let (metadata, images) = (self.client.get(&format!("{path}/metadata")), download.get(&path));
        let is_refused = |reply: &Reply| [403, 404, 410].contains(&reply.status);
        if is_refused(&metadata) && is_refused(&images) {
            return false;
        }
        assert_eq!((list(&metadata.json()).len(), images.status), (SLICES as usize, 200));
        true
    }
}

/// Listens on loopback, and fails the first request. Returns the URL, and each request's `webhook-id` and body.
pub fn webhook() -> (String, Receiver<(String, Value)>) {
    let (listener, (sender, requests)) = (TcpListener::bind("127.0.0.1:0").expect("a port"), channel());
    let url = format!("http://{}/alerts", listener.local_addr().expect("an address"));
    std::thread::spawn(move || {
        for (number, stream) in listener.incoming().enumerate() {
            let mut stream = BufReader::new(stream.ok()?);
            let head = Vec::from_iter((&mut stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()));
            let header = |name: &str| head.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
            let mut body = vec![0; header("content-length")?.parse().ok()?];
            stream.read_exact(&mut body).ok()?;
            let status = if number == 0 { "503 Service Unavailable" } else { "200 OK" };
            stream.get_mut().write_all(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n").as_bytes()).ok()?;
            sender
                .send((header("webhook-id").unwrap_or_default().to_owned(), serde_json::from_slice(&body).ok()?))
                .ok()?;
        }
        Some(())
    });
    (url, requests)
}

fn found_with_webhook(url: &str, sms: &str) -> Federation {
    let scratch = Scratch::new();
    let nodes = SEATS.map(|seat| Node::init(&scratch, seat));
    document::enable_portal(&nodes[TOWNSHIP]);
    let path = nodes[TOWNSHIP].directory.join("tessera.toml");
    let config = std::fs::read_to_string(&path).expect("the configuration");
    std::fs::write(path, format!("{config}\n[consultation]\nwebhook = \"{url}\"\nsms_url = \"{sms}\"\n"))
        .expect("written");
    Federation::of(scratch, nodes.into(), &[])
}

/// Puts the contract and the county's roster in force. Returns the resident and the auditor.
pub fn enrol(federation: &Federation) -> [Expert; 2] {
    let [province, county, township] = [PROVINCE, COUNTY, TOWNSHIP].map(|node| &federation.nodes[node]);
    township.run(&["contract", "propose", "--with", "county", "--purpose", "consultation", "--hours", "24"]).success();
    let roster = file(federation, "专家名册.csv", encoding_rs::GBK.encode(ROSTER).0);
    let proposed = county.run(&["consult", "roster", &roster]).success().stdout;
    federation.settle();
    county.run(&["contract", "agree", text(&county.ask(&["contract", "list"])[0]["contract"])]).success();
    let listed = || {
        let rosters = township.ask(&["consult", "experts"]);
        let experts = list(&rosters).iter().flat_map(|it| list(&it["experts"]));
        Vec::from_iter(experts.map(|it| format!("{} {}", text(&it["name"]), text(&it["title"]))))
    };
    assert_eq!(listed(), [""; 0], "a roster counts only once it is approved");
    province.run(&["policy", "approve", proposed.split_whitespace().last().expect("an ID")]).success();
    federation.settle();
    assert_eq!(listed(), ["测试住院医 resident", "测试副主任 associate-chief"]);
    [Expert::new(county, "resident", "resident"), Expert::new(county, "senior", "associate-chief")]
}

fn request<'a>(options: &[&'a str]) -> Vec<&'a str> {
    let case = ["consult", "request", "--user", "doctor", "--study", STUDY.uid, "--service", "hosted"];
    [&case[..], &["--question", QUESTION, "--history", HISTORY, "--agreement", "verbal"], options].concat()
}

/// Waits until the township has filed this version of the report.
#[track_caller]
fn await_filed(township: &Node, id: &str, version: usize) -> Value {
    let show = || township.ask(&["consult", "show", id]);
    await_value("the filed report", show, |it| it["reports"][version - 1]["filed"].is_string())
}

#[test]
fn a_township_ct_comes_back_as_a_signed_and_corrected_report() {
    let (url, notices) = webhook();
    let (gateway, sms) = webhook();
    let mut federation = found_with_webhook(&url, &gateway);
    store(&federation, TOWNSHIP, &[STUDY, PRIOR, UNRELATED]);
    let [mut resident, mut senior] = enrol(&federation);
    bad_requests_are_refused(&federation);

    let backup = federation.scratch.path().join("backup").display().to_string();
    federation.nodes[TOWNSHIP].run(&["backup", "--to", &backup]).success();
    let attachment = file(&federation, "化验单.txt", ATTACHMENT);
    let case = federation.nodes[TOWNSHIP].ask(&request(&[
        "--prior",
        PRIOR.uid,
        "--attach",
        &attachment,
        "--phone",
        "138 0000 0000",
    ]));
    let id = text(&case["summary"]["id"]);
    assert_eq!(case["summary"]["expert"]["user"], "resident", "{case:#}");
    resident.accept(id);
    only_the_assignee_has_the_case(&federation, id, [&resident, &senior]);
    a_critical_finding_reaches_the_webhook(&federation.nodes[TOWNSHIP], &resident, id, [&notices, &sms]);

    let draft = json!({"text": {"findings": FINDINGS, "impression": "", "advice": ""}, "revision": 0});
    let saved = resident.client.send("PUT", &format!("{CASES}/{id}/draft"), Some(&draft)).json();
    // The start also sends the regulator the tally of critical findings.
    for node in [COUNTY, TOWNSHIP] {
        federation.nodes[node].kill();
        federation.nodes[node].start();
    }
    federation.settle();
    for expert in [&mut resident, &mut senior] {
        expert.client = Client::anonymous(&federation.nodes[COUNTY]).signed_in(expert.name, &expert.password);
    }
    let restored = resident.case(id);
    assert_eq!([&restored["draft"], &restored["summary"]["due"]], [&saved, &case["summary"]["due"]]);
    assert_eq!(saved["text"], draft["text"]);
    a_stale_window_cannot_submit(&resident, id);

    resident.submit(id, IMPRESSION, "");
    assert_eq!(senior.accept(id)["summary"]["own"]["duty"], "audit");
    assert!(senior.opens(STUDY));
    document::mark_key_image(&senior, id);
    senior.submit(id, IMPRESSION, "");
    assert_eq!(await_filed(&federation.nodes[TOWNSHIP], id, 2)["summary"]["state"], "reported");
    for expert in [&resident, &senior] {
        assert_eq!([STUDY, PRIOR].map(|study| expert.opens(study)), [false; 2], "{} after closing", expert.name);
        let fetch = expert.client.post(&format!("{CASES}/{id}/fetches"), &json!({"study": STUDY.uid}));
        assert_eq!(fetch.code(), "consultation.not_allowed");
    }
    let handout = document::Handout::issue(&federation.nodes[TOWNSHIP], "film-desk");
    senior.submit(id, CORRECTED, REASON);
    other_programs_read_the_report(&federation, id);
    document::only_the_patients_pdf_opens_the_film(&federation, id, &handout);
    the_readings_are_counted(&federation);
    quality::a_waiver_a_dispute_and_the_report_arrive(&federation, &senior, id);
    the_case_returns_to_a_restored_township(&mut federation, &backup, &senior, id);
    document::a_withdrawn_report_is_not_printed(&federation.nodes[TOWNSHIP], id);
    nothing_clinical_is_stored_elsewhere(&mut federation, id);
}

fn a_stale_window_cannot_submit(expert: &Expert, id: &str) {
    let report = json!({"text": {"findings": FINDINGS, "impression": IMPRESSION}});
    let refused = expert.client.post(&format!("{CASES}/{id}/reports?revision=0"), &report);
    assert_eq!(refused.code(), "consultation.draft_changed");
    assert_eq!(expert.case(id)["draft"]["text"]["findings"], FINDINGS);
}

/// The backup is older than the request.
fn the_case_returns_to_a_restored_township(federation: &mut Federation, backup: &str, expert: &Expert, id: &str) {
    let [county, township] = federation.nodes.get_disjoint_mut([COUNTY, TOWNSHIP]).expect("two nodes");
    township.kill();
    std::fs::remove_dir_all(&township.directory).expect("removed");
    expert.act(id, &json!({"action": "critical", "code": "pulmonary-embolism", "text": CRITICAL}));
    let is_alerting = |it: &Value| list(&it["summary"]["alerts"]).contains(&json!("critical-undelivered"));
    assert_eq!(await_value("the alert", || expert.case(id), is_alerting)["undelivered"], true);
    county.run(&["consult", "show", id]).success().says("UNDELIVERED");
    county.run(&["status"]).says("telephone township now");
    let administrator = Client::new_user(county, "it", &["--role", "administrator"]);
    let undelivered = || administrator.get("/api/v1/deliveries").json()["undelivered"].take();
    assert_eq!(["site", "about", "cause"].map(|field| undelivered()[0][field].take()), ["township", id, "unreachable"]);

    township.run(&["restore", "--from", backup]).success();
    township.start();
    await_value("the delivery", || expert.case(id), |it| it["undelivered"] == false && !is_alerting(it));
    let case = await_filed(township, id, 3);
    assert_eq!(Vec::from_iter(list(&case["critical"]).iter().map(|it| it["told"].is_string())), [true, false]);
    await_value("the attachment", || township.ask(&["consult", "show", id]), |it| it["attachments"][0]["here"] == true);
    await_value("an empty list", undelivered, |it| *it == json!([]));
    township.run(&["restrictions", "confirm", "--reason", "none were made"]).success();
}

fn bad_requests_are_refused(federation: &Federation) {
    let township = &federation.nodes[TOWNSHIP];
    let mut doctor = Client::new_user(township, "doctor", &["--role", "physician"]);
    let incomplete = doctor.post(CASES, &json!({"study": STUDY.uid, "service": "hosted", "question": " "}));
    assert_eq!(incomplete.code(), "consultation.incomplete");
    assert!(incomplete.text.contains("question, history, agreement"), "{}", incomplete.text);

    let large = file(federation, "large.pdf", vec![0; (5 << 20) + 1]);
    township.run(&request(&["--attach", &large])).exits_with(1).says("large.pdf is larger than 5 MiB");
    let body = json!({
        "study": STUDY.uid, "service": "hosted", "question": QUESTION, "history": HISTORY, "agreement": "verbal",
        "attachments": [{"name": "large.pdf", "file": base64(&large)}],
    });
    let body = format!("@{}", file(federation, "request.json", body.to_string()));
    doctor.options.extend(["--data-binary".to_owned(), body]);
    let oversized = doctor.with_header("Content-Type: application/json").send("POST", CASES, None);
    assert_eq!(oversized.code(), "consultation.attachment_too_large");
    assert!(oversized.text.contains("5 MiB"), "{}", oversized.text);
    assert_eq!(township.ask(&["consult", "list", "--all"])["items"], json!([]));
}

fn only_the_assignee_has_the_case(federation: &Federation, id: &str, [assignee, colleague]: [&Expert; 2]) {
    for (expert, expected) in [(assignee, [true, true, false]), (colleague, [false; 3])] {
        assert_eq!([STUDY, PRIOR, UNRELATED].map(|study| expert.opens(study)), expected, "{}", expert.name);
    }
    assert_eq!(colleague.case(id)["code"], "consultation.not_found");
    let case = await_value("the attachment", || assignee.case(id), |it| it["attachments"][0]["here"] == true);
    let path = format!("{CASES}/{id}/attachments/{}", text(&case["attachments"][0]["id"]));
    assert_eq!(assignee.client.get(&path).text, ATTACHMENT);
    assert_eq!(colleague.client.get(&path).code(), "consultation.not_found");

    let officer = Client::new_user(&federation.nodes[TOWNSHIP], "officer", &["--role", "privacy-officer"]);
    let disclosed = officer.post("/api/v1/disclosures/search", &json!({})).json();
    let to = Vec::from_iter(list(&disclosed["items"]).iter().map(|it| [&it["requester"], &it["user"], &it["purpose"]]));
    assert_eq!(to, [["county", "resident", "consultation"]; 2]);
}

fn a_critical_finding_reaches_the_webhook(
    township: &Node,
    expert: &Expert,
    id: &str,
    [notices, sms]: [&Receiver<(String, Value)>; 2],
) {
    let raised = expert.act(id, &json!({"action": "critical", "code": "pulmonary-embolism", "text": CRITICAL}));
    let [failed, retried] = [(); 2].map(|()| notices.recv_timeout(WORK_DEADLINE).expect("a call of the webhook"));
    assert_eq!(failed, retried);
    let data = json!({"consultation": id, "site": "township", "user": "doctor"});
    let expected = json!({"type": "consultation.critical-finding", "timestamp": retried.1["timestamp"], "data": data});
    assert_eq!(retried.1, expected, "a notice has nothing about the patient");
    let [_, (_, message)] = [(); 2].map(|()| sms.recv_timeout(WORK_DEADLINE).expect("a call of the SMS gateway"));
    assert_eq!(message["phone"], "13800000000");
    assert!(text(&message["text"]).contains("危急值") && !text(&message["text"]).contains("肺"), "{message}");
    let ticket = Client::new_user(township, "nurse", &["--role", "nurse"]).get("/api/v1/alarm/ticket").json();
    assert_eq!(Client::anonymous(township).post("/api/v1/alarm", &ticket).json()["findings"], 1);
    township.run(&["consult", "acknowledge", id, text(&raised["critical"][0]["id"]), "--user", "doctor"]).success();
    await_value("the acknowledgement", || expert.case(id), |it| it["critical"][0]["told"].is_string());
}

fn other_programs_read_the_report(federation: &Federation, id: &str) {
    let township = &federation.nodes[TOWNSHIP];
    let case = await_filed(township, id, 3);
    let versions = Vec::from_iter(list(&case["reports"]).iter().map(|it| json!([it["status"], it["superseded"]])));
    assert_eq!(json!(versions), json!([["preliminary", true], ["final", true], ["corrected", false]]));
    assert!(list(&case["summary"]["alerts"]).contains(&json!("corrected")), "{case:#}");
    let save = |format: &str, version: &str| {
        let to = federation.scratch.path().join(format!("report-{version}.{format}")).display().to_string();
        township
            .run(&["consult", "report", id, "--format", format, "--report-version", version, "--to", &to])
            .success();
        to
    };
    let read = |path: String| std::fs::read_to_string(path).expect("a report");

    for (version, impression, status) in [("2", IMPRESSION, "final"), ("3", CORRECTED, "corrected")] {
        let dump = dcmtk("dsrdump", &["+Pl", &save("dicom", version)]).success();
        let complaints = dump.stderr.lines().filter(|line| !line.contains("The VR checker does not support"));
        assert_eq!(Vec::from_iter(complaints), [""; 0], "version {version}");
        dump.says("VERIFIED").says("测试副主任").says(FINDINGS).says(impression).says(&TABLE_WITH_BARS.join("\\r\\n"));

        let (resource, mut validator) = (save("fhir", version), Command::new("node"));
        validator.arg(tests_folder().join("js/validate_fhir.mjs")).arg(&resource);
        run(validator).success().says("valid DiagnosticReport");
        let resource: Value = serde_json::from_str(&read(resource)).expect("JSON");
        assert_eq!(resource["status"], status);
        assert!(text(&resource["conclusion"]).contains(impression), "{resource:#}");
    }
    let page = read(save("html", "3"));
    for part in ["lang=\"zh-CN\"", "第 3 版", "测试住院医", "测试副主任", QUESTION, FINDINGS, CORRECTED, REASON]
    {
        assert!(page.contains(part), "the page lacks {part}: {page}");
    }
    let viewer = Client::new_user(township, "viewer", &["--role", "physician"]);
    assert_eq!(viewer.get(&format!("{CASES}/{id}/reports/3/page")).text.trim(), page.trim());
    let instances = viewer.get(&format!("/dicom-web/studies/{}/instances", STUDY.uid)).text;
    assert!(list(&case["reports"])[1..].iter().all(|it| instances.contains(text(&it["filed"]))), "{instances}");
}

fn the_readings_are_counted(federation: &Federation) {
    let names = ["requested", "reported_in_time", "corrected", "readings", "fee_fen", "critical_in_time", "overdue"];
    for node in [OBSERVER, TOWNSHIP].map(|node| &federation.nodes[node]) {
        let totals = || {
            let figures = node.ask(&["consult", "statistics"]);
            json!(names.map(|name| list(&figures["rows"]).iter().filter_map(|it| it[name].as_u64()).sum::<u64>()))
        };
        await_value(&format!("{names:?} at {}", node.seat.name), totals, |it| *it == json!([1, 1, 1, 2, 3000, 1, 0]));
    }
    let by_expert = ["township county hosted resident 1 20.00", "township county hosted senior 1 10.00"];
    for (node, expected) in [(OBSERVER, &["township county hosted  2 30.00"][..]), (COUNTY, &by_expert)] {
        let table = federation.nodes[node].run(&["consult", "settlement"]).success().stdout.replace('"', "");
        assert_eq!(table.contains("before waivers"), node == OBSERVER, "{table}");
        let without_names = |line: &str| {
            let cells = Vec::from_iter(line.split(','));
            [1, 3, 5, 6, 7, 8].map(|column| cells[column]).join(" ")
        };
        assert_eq!(Vec::from_iter(table.lines().skip(1).map(without_names)), expected, "{table}");
    }
}

fn nothing_clinical_is_stored_elsewhere(federation: &mut Federation, id: &str) {
    federation.settle();
    for index in [PROVINCE, OBSERVER] {
        let node = &mut federation.nodes[index];
        // A node encrypts its own records, so a search of its disk would not find a case that it was sent.
        node.run(&["consult", "show", id]).exits_with(1).says("no such consultation");
        node.kill();
        let stored = stored_below(&node.directory);
        assert!(!stored_with(&stored, b"township").is_empty(), "the search finds what is public");
        for needle in
            [QUESTION, HISTORY, ATTACHMENT, CRITICAL, FINDINGS, IMPRESSION, REASON, "CESHI^HUANZHE", STUDY.uid]
        {
            let (files, tables) =
                (files_with(&node.directory, needle.as_bytes()), stored_with(&stored, needle.as_bytes()));
            assert!(
                files.is_empty() && tables.is_empty() && !node.log().contains(needle),
                "{needle}: {files:?} {tables:?}"
            );
        }
    }
}

fn send_creatinine(feed: &Feed, status: &str, value: &str) {
    let order = segment("OBR", &[(3, "L1"), (7, &days_ago(1)), (25, status)]);
    let result = segment("OBX", &[(2, "NM"), (3, "CREA^肌酐"), (5, value), (6, "μmol/L")]);
    feed.send_in("gbk", &[(&feed.message("ORU^R01", &[PID, &order, &result]), "AA", "")]);
}

#[test]
fn a_new_patients_hosted_study_is_read_while_the_core_is_down() {
    let scratch = Scratch::new();
    let nodes = Vec::from_iter(SEATS[..OBSERVER].iter().map(|seat| Node::init(&scratch, *seat)));
    let feed = Feed::listed_at(&nodes[TOWNSHIP], "kidney_codes = ['CREA']");
    let mut federation = Federation::of(scratch, nodes, &[]);
    send_creatinine(&feed, "F", "88");
    let order = segment("OBR", &[(4, "^胸部CT平扫"), (13, HISTORY), (24, "CT")]) + &segment("ZDS", &[(1, STUDY.uid)]);
    feed.send(&[(&feed.message("ORM^O01", &["PID|||P1\nORC|NW|R1\n", &order]), "AA", "links nobody")]);
    let [resident, senior] = enrol(&federation);
    let hosting = ["consult", "hosting", "--provider", "county", "--mode", "whole", "--responsible", "doctor"];
    federation.nodes[TOWNSHIP].run(&hosting).success();
    federation.settle();
    federation.nodes[PROVINCE].kill();

    let (township, slices) = (&federation.nodes[TOWNSHIP], STUDY.slices(SEATS[TOWNSHIP].issuer));
    township.send(&Vec::from_iter(objects(&federation.scratch.folder("sent"), &slices).into_iter().map(|it| it.file)));
    let search = |patient: &str| {
        let call = json!({"list": "pool", "filter": {"patient": patient}});
        senior.client.post(&format!("{CASES}/search"), &call).json()
    };
    await_value("the pool", || search("p1"), |it| it["items"][0]["pooled"] == "write");
    assert_eq!(search("无此人")["items"], json!([]));
    let id = &resident.reserve();
    let case = await_value("the result", || resident.case(id), |it| it["results"][0]["value"] == "88");
    assert_eq!(
        [&case["history"], &case["results"][0]["name"], &case["results"][0]["unit"]],
        [HISTORY, "肌酐", "μmol/L"]
    );
    send_creatinine(&feed, "C", "188");
    await_value("the correction", || resident.case(id), |it| it["results"][0]["value"] == "188");
    for (expert, other) in [(&resident, &senior), (&senior, &resident)] {
        assert_eq!(expert.reserve(), *id);
        expert.accept(id);
        assert_eq!(other.client.post(&format!("{CASES}/{id}/take"), &json!({})).status, 409);
        assert!(expert.opens(STUDY), "{}", expert.name);
        let report = json!({"text": {"findings": "两肺纹理清晰。", "impression": "未见异常。"}});
        assert_eq!(expert.client.post(&format!("{CASES}/{id}/reports"), &report).json()["submitted"], true);
    }
    assert_eq!(await_filed(township, id, 2)["summary"]["state"], "reported");

    federation.nodes[PROVINCE].start();
    federation.settle();
    let cases = federation.nodes[TOWNSHIP].ask(&["consult", "list", "--all"]);
    assert_eq!(Vec::from_iter(list(&cases["items"]).iter().map(|it| &it["state"])), ["reported"]);
}
