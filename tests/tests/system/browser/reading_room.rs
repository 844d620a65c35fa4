//! Two townships' studies go from registration to signed PDFs on the county's node.
//!
//! `tests/js/console_reading_room.mjs` has the walks. `TESSERA_SHOTS=FOLDER` keeps the screenshots.

use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{Booking, County, WORK_DEADLINE, run, wait_until};

use crate::consultation::CASES;
use crate::recognition::studies::{await_value, file, list, text};

const WALKS: &str = "console_reading_room.mjs";
const TOWNSHIPS: usize = 2;
/// Keeps each browser within the time that a command may take.
const STUDIES_PER_WALK: usize = 10;
const SLICES: u32 = 2;
const SIDE_PIXELS: u32 = 16;

#[test]
fn browser_takes_two_townships_studies_from_registration_to_signed_pdfs() {
    read_studies(&County::found(TOWNSHIPS), 6);
}

#[test]
fn browser_reads_thirty_studies_in_a_row() {
    let county = County::found(TOWNSHIPS);
    read_studies(&county, 30);
    keeps_the_pools_rows_under_the_pointer(&county);
}

fn read_studies(county: &County, count: usize) {
    let bookings = register(county, count);
    let studies = Vec::from_iter(bookings.iter().map(|it| &it.details));
    let (critical, others) = bookings.split_at(1);
    let (audited, normal) = others.split_at(2);

    // It is alone in the pool, because the resident would keep the next study reserved.
    county.scan(critical, SLICES, SIDE_PIXELS);
    county.await_pool(1);
    county.browse(WALKS, json!({"walk": "criticalAndReturned", "studies": studies}));

    county.scan(audited, SLICES, SIDE_PIXELS);
    county.await_pool(audited.len());
    county.browse(WALKS, json!({"walk": "auditQueue", "studies": studies}));

    county.scan(normal, SLICES, SIDE_PIXELS);
    county.await_pool(normal.len());
    let mut left = normal.len();
    for part in normal.chunks(STUDIES_PER_WALK) {
        left -= part.len();
        county.browse(WALKS, json!({"walk": "normalStudies", "studies": studies, "count": part.len(), "left": left}));
    }

    for doctor in &county.doctors {
        assert_eq!(list(&doctor.get(&format!("{CASES}?all=true")).json()["items"]).len(), count / TOWNSHIPS);
        let listed = doctor.get("/api/v1/bookings").json();
        assert_eq!(list(&listed["items"]).iter().filter(|it| it["is_reported"] == true).count(), count / TOWNSHIPS);
    }
    has_signed_pdf(county, &critical[0], 3, &["危急值", "右侧大量气胸", "胸腔闭式引流", "测试住院医"]);
    for booking in audited {
        has_signed_pdf(county, booking, 2, &["右肺上叶结节", "测试住院医"]);
    }
    for booking in normal {
        has_signed_pdf(county, booking, 1, &["未见明显异常"]);
    }
}

/// An urgent study, which belongs at the top, arrives while a reader points at a row. The pool must be empty at first.
fn keeps_the_pools_rows_under_the_pointer(county: &County) {
    let book = |name: &str, urgency: &str| {
        let form = json!({
            "name": name, "sex": "F", "birth_date": "19620314", "item": "CT-CHEST", "history": "胸痛两小时",
            "clinician": "doctor0", "urgency": urgency,
        });
        Booking { township: 0, details: county.doctors[0].post("/api/v1/bookings", &form).json() }
    };
    let waiting = [book("测试甲", "routine"), book("测试乙", "routine")];
    let urgent = book("测试丙", "urgent");
    county.scan(&waiting, SLICES, SIDE_PIXELS);
    county.await_pool(waiting.len());

    let pointing_file = county.federation.scratch.path().join("pointing");
    let setup = json!({
        "walk": "steadyPool", "count": waiting.len(), "arriving": urgent.details["form"]["name"],
        "pointingFile": pointing_file,
    });
    std::thread::scope(|scope| {
        let walk = scope.spawn(|| county.browse(WALKS, setup));
        wait_until("the pointer on a row", WORK_DEADLINE, || {
            (pointing_file.exists() || walk.is_finished()).then_some(())
        });
        county.scan(&[urgent], SLICES, SIDE_PIXELS);
        walk.join().expect("the walk");
    });
}

/// The townships take turns.
fn register(county: &County, count: usize) -> Vec<Booking> {
    let patients = Vec::from_iter((0..count).map(|number| (number % TOWNSHIPS, County::patient_name(number))));
    for part in patients.chunks(STUDIES_PER_WALK) {
        county.browse(WALKS, json!({"walk": "registration", "patients": part}));
    }
    let booking = |(township, name): (usize, String)| {
        let all = county.doctors[township].get("/api/v1/bookings").json();
        let found = list(&all["items"]).iter().find(|it| it["form"]["name"] == name);
        Booking { township, details: found.expect("a registration").clone() }
    };
    patients.into_iter().map(booking).collect()
}

fn has_signed_pdf(county: &County, Booking { township, details }: &Booking, version: usize, parts: &[&str]) {
    let (mut doctor, name) = (county.doctors[*township].clone(), text(&details["form"]["name"]));
    let found = doctor.post(&format!("{CASES}/search"), &json!({"all": true, "filter": {"patient": name}})).json();
    let path = format!("{CASES}/{}", text(&found["items"][0]["id"]));
    let is_filed = |it: &Value| it["reports"][version - 1]["filed"].is_string();
    let case = await_value("the filed report", || doctor.get(&path).json(), is_filed);

    let (path, saved) = (format!("{path}/reports/{version}/pdf"), file(&county.federation, "report.pdf", ""));
    assert_eq!(county.doctors[(township + 1) % TOWNSHIPS].get(&path).status, 404, "at the other township");
    doctor.options.extend(["--output".to_owned(), saved.clone()]);
    assert_eq!(doctor.get(&path).status, 200);
    let mut reader = Command::new("pdftotext");
    reader.args(["-raw", &saved, "-"]);
    let pdf: String = run(reader).success().stdout.split_whitespace().collect();
    let letterhead = format!("测试第{township}卫生院");
    let common = [name, &letterhead, text(&case["summary"]["number"]), text(&details["form"]["history"]), "测试副主任"];
    for part in common.iter().chain(parts) {
        assert!(pdf.contains(*part), "{part}: {pdf}");
    }
}
