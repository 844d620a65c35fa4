//! Measures the readers' and the townships' pages on a county's node: `make bench-console ARGS="[SITES [READINGS]]"`.

use std::ops::Range;

use serde_json::{Value, json};
use tessera_tests::{Booking, County, WORK_DEADLINE, wait_until};

const CASES: &str = "/api/v1/consultations";
const SITES: usize = 64;
const READINGS: usize = 100;
/// Studies that wait in the pool while the browser is timed.
const BATCH: usize = 100;
const ROUNDS: usize = 5;
const SLICES: u32 = 40;

/// The townships take turns.
fn register(county: &County, numbers: Range<usize>) -> Vec<Booking> {
    let booking = |number: usize| {
        let township = number % county.doctors.len();
        let form = json!({
            "name": County::patient_name(number), "sex": "F", "birth_date": "19620314", "item": "CT-CHEST",
            "history": "咳嗽三天", "clinician": format!("doctor{township}"),
        });
        Booking { township, details: county.doctors[township].post("/api/v1/bookings", &form).json() }
    };
    numbers.map(booking).collect()
}

/// The same patient's examination in 2020, which becomes the prior.
fn earlier(booking: &Booking) -> Booking {
    let mut details = booking.details.clone();
    details["study_uid"] = format!("{}.77", details["study_uid"].as_str().expect("a UID")).into();
    details["accession"] = "".into();
    details["form"]["date"] = "20200102".into();
    Booking { township: booking.township, details }
}

fn sign_next(county: &County) {
    let id = wait_until("the next study", WORK_DEADLINE, || {
        let next: Value = serde_json::from_str(&county.senior.post(&format!("{CASES}/next"), &json!({})).text).ok()?;
        next["studies"].get(0).and(next["id"].as_str()).map(str::to_owned)
    });
    let report = json!({"text": {"findings": "两肺纹理清晰。", "impression": "未见异常。"}});
    let outcome = county.senior.post(&format!("{CASES}/{id}/reports"), &report).json();
    assert_eq!(outcome["submitted"], true, "{outcome}");
}

fn main() {
    let mut arguments = std::env::args().skip(1).map(|it| it.parse::<usize>().expect("a number"));
    let (sites, readings) = (arguments.next().unwrap_or(SITES), arguments.next().unwrap_or(READINGS));
    assert!(sites > 1 && readings > 0, "it takes at least two sites and one reading");
    println!("one node with {sites} sites, {readings} signed readings and {BATCH} waiting; median of {ROUNDS} rounds");
    let county = County::found(sites - 1);
    county.scan(&register(&county, 0..readings), 1, 16);
    county.await_pool(readings);
    (0..readings).for_each(|_| sign_next(&county));
    let reported = county.doctors[0].get(&format!("{CASES}?all=true")).json()["items"][0]["id"].take();

    // The oldest studies are read first.
    let waiting = register(&county, readings..readings + BATCH);
    let (timed, others) = waiting.split_at(ROUNDS + 1);
    county.scan(&Vec::from_iter(timed.iter().map(earlier)), SLICES, 512);
    county.scan(timed, SLICES, 512);
    county.await_pool(timed.len());
    county.scan(others, 1, 16);
    county.await_pool(BATCH);
    county.federation.settle();
    print!("{}", county.browse("reading_timing.mjs", json!({"rounds": ROUNDS, "reported": reported})));
}
