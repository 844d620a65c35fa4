//! A township's booking reaches the county's list of registrations, and leaves it when it is cancelled.

use serde_json::json;
use tessera_tests::{Client, Node, days_ahead};

use crate::recognition::studies::{await_value, text};

pub(super) fn a_slot_becomes_an_order(county: &Node, desk: &Client, doctor: &Client) {
    let device = json!({
        "name": "CT1", "place": "一楼", "items": ["CT-CHEST-C"], "minutes": 30, "weekdays": [1, 2, 3, 4, 5, 6, 7],
        "hours": ["09:00-10:00"],
    });
    let timetable = json!({"devices": [device], "preparations": [{"items": ["CT-CHEST-C"], "text": "禁食四小时"}]});
    let administrator = Client::new_user(county, "scheduler", &["--role", "administrator"]);
    let saved = administrator.send("PUT", "/api/v1/site/timetable", Some(&timetable));
    assert!(saved.status < 300, "{}", saved.text);
    let date = days_ahead(3);
    let search = json!({"to": "county", "item": "CT-CHEST-C", "date": date});
    let free = || doctor.post("/api/v1/slots/search", &search).json()["devices"][0]["times"].clone();
    assert_eq!(free(), json!(["09:00", "09:30"]));

    let letter = json!({"patient": "P1", "to": "county", "reason": "肺结节", "agreement": "verbal"});
    let slot = json!({"item": "CT-CHEST-C", "device": "CT1", "date": date, "time": "09:30"});
    let sent = doctor.post("/api/v1/slots/bookings", &json!({"referral": letter, "slot": slot})).json();
    let path = format!("/api/v1/patient-referrals/{}", text(&sent["summary"]["id"]));
    let booked =
        await_value("the confirmation", || doctor.get(&path).json(), |it| it["summary"]["slot"] == "confirmed");
    assert_eq!(booked["booking"]["preparation"], "禁食四小时");
    assert_eq!(free(), json!(["09:00"]));
    let order = || desk.get("/api/v1/bookings").json()["items"][0].clone();
    await_value("the order", order, |it| it["accession"] == booked["booking"]["accession"]);

    doctor.post(&format!("{path}/actions"), &json!({"action": "cancel", "reason": "好转"})).json();
    await_value("the cancellation", order, |it| it["state"] == "cancelled");
    assert_eq!(free(), json!(["09:00", "09:30"]));
}
