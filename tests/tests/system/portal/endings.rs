//! What ends a film: revocation, changes to its study, wrong codes and time.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use tessera_tests::{Client, WORK_DEADLINE, large_object, objects, wait_until};

use super::contents::frame_shape;
use super::{Hospital, STUDY, id, image, refusal};
use crate::devices::refused;

const DAY_SECONDS: i32 = 86_400;

/// A download whose client has read only the status line.
fn stalled_download(port: u16, path: &str, credential: &str) -> (TcpStream, String) {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    stream.set_read_timeout(Some(WORK_DEADLINE)).expect("a timeout");
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{credential}\r\n\r\n")
        .expect("sent");
    let mut status = [0; 12];
    stream.read_exact(&mut status).expect("an answer");
    (stream, String::from_utf8_lossy(&status[9..]).into_owned())
}

pub fn a_revocation_ends_a_download(hospital: &Hospital) {
    let large = large_object(&hospital.scratch.path().join("large.dcm"), 1, 10, "A-300", "SITEA");
    hospital.node.send(&[&large]);
    let (film, study) = (hospital.issue(&large.study), &large.study);
    let patient = hospital.portal.open("session", &film);
    let frame = format!("studies/{study}/instances/{}/frames/10?size=200", large.sop_instance);
    assert_eq!(frame_shape(hospital, &patient, &frame), [200, 200, 1]);
    let (path, cookie) = (format!("/film/api/studies/{study}/download"), patient.options.last().expect("a cookie"));
    let downloads = [(); 3].map(|()| stalled_download(hospital.portal.port, &path, cookie));
    assert_eq!(downloads.each_ref().map(|(_, status)| status.as_str()), ["200", "200", "429"]);
    for (verb, unknown) in
        [("revoke", "nope"), ("revoke", &format!("{}-0", id(&film))), ("unlock", ""), ("reissue", "无")]
    {
        hospital.node.run(&["film", verb, unknown]).exits_with(1).says("tessera film list");
    }
    assert_eq!(hospital.node.ask(&["film", "revoke", id(&film)])["state"], "revoked");
    // So does a token's, even if a new token takes its name.
    let token =
        || format!("Authorization: Bearer {}", hospital.node.run(&["token", "add", "ai"]).success().stdout.trim());
    let of_program = stalled_download(hospital.node.http, &format!("/dicom-web/studies/{study}"), &token());
    assert_eq!(of_program.1, "200");
    hospital.node.run(&["token", "revoke", "ai"]).success();
    token();
    for (mut stream, _) in downloads.into_iter().take(2).chain([of_program]) {
        let mut rest = Vec::new();
        drop(stream.read_to_end(&mut rest));
        assert!(rest.len() < 10 << 20 && !rest.ends_with(b"\r\n0\r\n\r\n"), "{} bytes", rest.len());
    }
    assert_eq!(patient.get(&frame).code(), "no_session");
    hospital.portal.assert_unknown("session", &film);
}

pub fn changes_to_the_study_close_its_film(hospital: &Hospital) {
    let Hospital { node, portal, desk, scratch } = hospital;
    let changes = [
        ("2.25.4", "identity move 2.25.4 --patient-id A-200 --reason test"),
        ("2.25.5", "erase 2.25.5 --reason test"),
        ("2.25.6", "sensitive set 2.25.6 --mark hiv --reason test"),
    ];
    let folder = scratch.folder("changed");
    objects(&folder, &changes.map(|(study, _)| image(study, json!({}))));
    node.run(&["import", &folder.display().to_string(), "--wait"]).success();
    let officer = Client::new_user(node, "officer", &["--role", "privacy-officer"]);
    for (study, command) in changes {
        let film = node.ask(&["film", "issue", study]);
        let patient = portal.open("session", &film);
        node.run(&command.split(' ').collect::<Vec<_>>()).success();
        let is_audited = || refused(&officer, "A-100").contains(&format!("film:{}", id(&film)));
        assert_eq!(patient.get("session/state").json(), json!({"state": "closed"}), "{command}");
        assert!(!is_audited(), "polling is not an access");
        assert_eq!(patient.get(&format!("studies/{study}")).code(), "no_session", "{command}");
        assert!(is_audited(), "{command}");
        portal.assert_unknown("session", &film);
        assert_eq!(desk.get(&format!("/api/v1/films?study={study}")).json()[0]["state"], "closed");
        node.run(&["film", "reissue", id(&film)]).exits_with(1);
    }
    let technologist = Client::new_user(node, "technologist", &["--role", "technologist"]);
    let deliberate = json!({"study": "2.25.6", "sensitive_reason": "患者本人申请"});
    for (client, request, expected) in [
        (desk, json!({"study": "2.25.5"}), "portal.study_unavailable"),
        (desk, json!({"study": "2.25.6"}), "portal.sensitive"),
        (&technologist, deliberate.clone(), "auth.forbidden"),
        (desk, json!({"study": STUDY, "days": 91}), "request.invalid_field"),
    ] {
        assert_eq!(client.post("/api/v1/films", &request).code(), expected, "{request}");
    }
    portal.open("session", &desk.post("/api/v1/films", &deliberate).json()).get("studies/2.25.6").json();
}

pub fn wrong_codes_lock_durably(hospital: &mut Hospital, film: &Value) {
    let guess = |hospital: &Hospital| hospital.portal.try_code("session", film, "0000");
    assert!(guess(hospital).text.contains("\"attempts_left\":4"));
    hospital.portal.open("session", film);
    assert!(guess(hospital).text.contains("\"attempts_left\":4"), "the right code starts the count again");
    let restart = |hospital: &mut Hospital| {
        hospital.node.kill();
        hospital.node.start();
    };
    restart(hospital);
    let mut statuses = std::thread::scope(|scope| {
        [(); 10].map(|()| scope.spawn(|| guess(hospital).status)).map(|thread| thread.join().expect("an answer"))
    });
    statuses.sort_unstable();
    assert_eq!(statuses[..4], [403, 403, 403, 423]);
    let port = hospital.portal.port;
    let url = hospital.portal.url.clone();
    hospital.portal = super::Portal::configure(&hospital.node, port, url, "expert_link_seconds = 1");
    restart(hospital);
    assert_eq!(refusal(&hospital.portal.try_link("session", film)), (423, "locked".into()));
    let listed = hospital.node.ask(&["film", "list", STUDY]);
    assert_eq!(
        json!([listed[0]["state"], listed[0]["wrong_codes"], listed[1]["state"]]),
        json!(["locked", 5, "revoked"])
    );
    hospital.node.run(&["film", "unlock", id(film)]).success().says("active");
    wait_until("the erased study's film to be deleted", WORK_DEADLINE, || {
        (hospital.node.ask(&["film", "list", "2.25.5"]) == json!([])).then_some(())
    });
}

pub fn links_expire(hospital: &Hospital, film: &Value) {
    let Hospital { node, portal, .. } = hospital;
    let (patient, links) = (portal.open("session", film), format!("studies/{STUDY}/expert-links"));
    let expert = patient.post(&links, &json!({})).json();
    wait_until("the expert link to expire", WORK_DEADLINE, || {
        (patient.get(&links).json()[0]["state"] == "expired").then_some(())
    });
    portal.assert_unknown("expert-session", &expert);

    let short = node.ask(&["film", "issue", STUDY, "--days", "1"]);
    portal.open("session", &short);
    node.set_clock(2 * DAY_SECONDS);
    wait_until("the film to expire", WORK_DEADLINE, || {
        (node.ask(&["film", "list", STUDY])[0]["state"] == "expired").then_some(())
    });
    portal.assert_unknown("session", &short);
    assert_eq!(patient.get("session").code(), "no_session");
    portal.open("session", film);
}
