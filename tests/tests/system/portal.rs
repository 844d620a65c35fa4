//! The cloud film over HTTP: what links open, and what ends them.

mod consent;
mod contents;
mod endings;
mod off_site;
mod restores;

use serde_json::{Value, json};
use tessera_tests::{A, ALLIANCE, Client, Node, Reply, Scratch, curl, files_with, free_port};

const STUDY: &str = "2.25.1";
const OTHER: &str = "2.25.2";
const NAME: &str = "张试一";
/// What the proxy says of its client.
const FORWARDED: &str = "X-Forwarded-For: 198.51.100.1, 192.0.2.7";

/// A node's portal, as a browser without cookies sees it.
struct Portal {
    port: u16,
    url: String,
    stranger: Client,
}

/// The token in an issued link's URL.
fn token(issued: &Value) -> &str {
    issued["url"].as_str().and_then(|url| url.split_once('=')).expect("a token").1
}

fn id(issued: &Value) -> &str {
    issued["link"]["id"].as_str().or(issued["id"].as_str()).expect("an ID")
}

fn refusal(reply: &Reply) -> (u16, String) {
    (reply.status, reply.code())
}

fn image(study: &str, changes: Value) -> Value {
    let mut image = json!({
        "StudyInstanceUID": study, "PatientID": "A-100", "PatientName": NAME, "PatientSex": "M", "Modality": "CT",
        "PatientBirthDate": "19500101", "SpecificCharacterSet": "GB18030", "StudyDescription": "胸部平扫",
    });
    changes.as_object().expect("attributes").iter().for_each(|(key, value)| image[key] = value.clone());
    image
}

impl Portal {
    /// It listens from the node's next start on.
    fn configure(node: &Node, port: u16, url: String, more: &str) -> Self {
        let keys =
            format!("listen = '127.0.0.1:{port}'\npublic_url = '{url}'\ntrusted_proxies = ['127.0.0.1']\n{more}");
        node.replace_section("portal", &keys);
        Self { port, stranger: Client::at(format!("{url}api/")).with_header(FORWARDED), url }
    }

    fn try_code(&self, route: &str, issued: &Value, code: &str) -> Reply {
        self.stranger.post(route, &json!({"token": token(issued), "code": code}))
    }

    fn try_link(&self, route: &str, issued: &Value) -> Reply {
        self.try_code(route, issued, issued["code"].as_str().unwrap_or_default())
    }

    #[track_caller]
    fn open(&self, route: &str, issued: &Value) -> Client {
        let reply = self.try_link(route, issued);
        assert_eq!(reply.status, 200, "{}", reply.text);
        let (cookie, attributes) = reply.set_cookie.split_once(';').expect("a cookie");
        assert!(attributes.contains("HttpOnly; SameSite=Strict"), "{attributes}");
        assert_eq!(attributes.contains("Secure"), self.url.starts_with("https"));
        self.stranger.clone().with_header(&format!("Cookie: {cookie}"))
    }

    /// The link gets the very answer of one that never existed, with its right code and with a wrong one.
    #[track_caller]
    fn assert_unknown(&self, route: &str, issued: &Value) {
        let unknown = self.stranger.post(route, &json!({"token": "0123.abc", "code": "1"}));
        assert_eq!(refusal(&unknown), (404, "not_found".into()));
        for reply in [self.try_link(route, issued), self.try_code(route, issued, "1")] {
            assert_eq!((reply.status, &reply.text, reply.set_cookie.as_str()), (404, &unknown.text, ""));
        }
    }
}

struct Hospital {
    node: Node,
    portal: Portal,
    desk: Client,
    scratch: Scratch,
}

impl Hospital {
    fn open() -> Self {
        let (scratch, port) = (Scratch::new(), free_port());
        let mut node = Node::init(&scratch, ALLIANCE[A]);
        let portal = Portal::configure(&node, port, format!("http://127.0.0.1:{port}/film/"), "");
        node.own_clock();
        node.start();
        Self { desk: Client::new_user(&node, "desk", &["--role", "registrar"]), node, portal, scratch }
    }

    #[track_caller]
    fn issue(&self, study: &str) -> Value {
        self.desk.post("/api/v1/films", &json!({"study": study})).json()
    }

    #[track_caller]
    fn change(&self, link: &Value, verb: &str) -> Value {
        self.desk.post(&format!("/api/v1/films/{}/{verb}", id(link)), &json!({})).json()
    }
}

fn each_listener_serves_only_its_own(hospital: &Hospital, patient: &Client) {
    let Hospital { node, portal, desk, .. } = hospital;
    let public = Client::at(format!("http://127.0.0.1:{}", portal.port));
    for path in ["/", "/console/", "/api/v1/openapi.json", "/dicom-web/studies", "/viewer", "/metrics", "/healthz"] {
        for path in [path.to_owned(), format!("/film{path}")].into_iter().filter(|path| path != "/film/") {
            assert_eq!(refusal(&public.get(&path)), (404, "not_found".into()), "{path}");
        }
    }
    assert_eq!(public.get("/film").status, 303);
    let mut inside = Client::anonymous(node);
    inside.options.clone_from(&patient.options);
    assert_eq!(inside.get(&format!("/api/studies/{STUDY}")).code(), "request.unknown_route");
    assert_eq!(inside.get(&format!("/dicom-web/studies/{STUDY}/metadata")).status, 401);
    assert_eq!(desk.get("/api/v1/portal").json()["public_url"], portal.url);
    for path in ["", "api/session", "missing"] {
        let told = ["%header{content-security-policy}", "%header{cache-control} %header{referrer-policy}"];
        let [_, policy, others] = curl(&format!("{}{path}", portal.url), &[], told);
        assert!(policy.starts_with("default-src 'none'") && policy.contains("frame-ancestors 'none'"), "{policy}");
        assert_eq!(others, "no-store no-referrer");
    }
}

/// Returns an expert who is still reading.
fn an_expert_link_opens_once(hospital: &Hospital, patient: &Client) -> Client {
    let (portal, study) = (&hospital.portal, format!("studies/{STUDY}"));
    let links = format!("{study}/expert-links");
    let [first, second, third, unused] = [(); 4].map(|()| patient.post(&links, &json!({})).json());
    assert!(first["url"].as_str().is_some_and(|url| url.starts_with(&format!("{}#e=", portal.url))));
    portal.assert_unknown("session", &first);
    let opened: Vec<Reply> = std::thread::scope(|scope| {
        let browsers = [(); 4].map(|()| scope.spawn(|| portal.try_link("expert-session", &third)));
        browsers.map(|browser| browser.join().expect("an answer")).into()
    });
    assert_eq!(opened.iter().filter(|reply| reply.status == 200).count(), 1);
    let expert = portal.open("expert-session", &first);
    portal.assert_unknown("expert-session", &first);
    let session = expert.post("expert-session", &json!({"token": token(&first)})).json();
    assert_eq!([&session["role"], &session["sharing_id"]], ["expert", id(&first)]);
    assert_eq!(expert.get(&study).json()["patient_name"], NAME);
    contents::the_download_is_marked(hospital, &first, &expert);
    for (method, path, expected) in [
        ("POST", links.clone(), 403),
        ("GET", links.clone(), 403),
        ("DELETE", format!("{links}/{}", id(&second)), 403),
        ("GET", format!("{study}/accesses"), 403),
        ("GET", format!("studies/{OTHER}"), 404),
        ("GET", "consents".into(), 401),
    ] {
        assert_eq!(expert.send(method, &path, Some(&json!({}))).status, expected, "{method} {path}");
    }
    assert_eq!(patient.send("DELETE", &format!("{links}/{}", id(&first)), None).status, 204);
    assert_eq!(expert.get(&study).code(), "no_session");
    let film = hospital.change(&unused, "revoke");
    portal.assert_unknown("expert-session", &unused);
    let states: Vec<&Value> = film["expert_links"].as_array().expect("links").iter().map(|it| &it["state"]).collect();
    assert_eq!((&film["state"], json!(states)), (&json!("active"), json!(["revoked", "opened", "waiting", "revoked"])));
    portal.open("expert-session", &second)
}

fn accesses_are_listed_and_audited(hospital: &Hospital, film: &Value, patient: &Client) {
    let doctor = Client::new_user(&hospital.node, "doctor-wang", &["--role", "physician"]);
    for study in [STUDY, OTHER] {
        doctor.get(&format!("/dicom-web/studies/{study}/metadata")).json();
    }
    let listed = patient.get(&format!("studies/{STUDY}/accesses"));
    assert!(!listed.text.contains("wang"), "{}", listed.text);
    let entries = listed.json()["entries"].as_array().expect("entries").clone();
    let entries: Vec<Value> = entries.iter().map(|it| json!([it["who"], it["role"], it["action"]])).collect();
    let expected = json!([
        ["staff", "physician", "view"],
        ["expert", null, "download"],
        ["expert", null, "view"],
        ["patient", null, "download"],
        ["patient", null, "view"]
    ]);
    assert_eq!((json!(entries), &listed.json()["truncated"]), (expected, &json!(false)));
    let officer = Client::new_user(&hospital.node, "privacy", &["--role", "privacy-officer"]);
    let trail = officer.post("/api/v1/audit/search", &json!({"user": format!("film:{}", id(film))})).text;
    for expected in ["\"sign_in\"", "from 192.0.2.7", "\"view\"", "\"export\"", "portal_link_changed", "A-100"] {
        assert!(trail.contains(expected), "{expected}: {trail}");
    }
}

#[test]
fn a_film_opens_one_study_until_it_ends() {
    let mut hospital = Hospital::open();
    contents::store(&hospital);
    let film = hospital.issue(STUDY);
    assert!(film["qr_svg"].as_str().is_some_and(|svg| svg.contains("<svg")) && film["patient_name"] == NAME);
    let patient = hospital.portal.open("session", &film);
    contents::the_study_is_shown(&hospital, &film, &patient);
    contents::nothing_else_is_shown(&hospital, &patient);
    each_listener_serves_only_its_own(&hospital, &patient);
    let expert = an_expert_link_opens_once(&hospital, &patient);
    accesses_are_listed_and_audited(&hospital, &film, &patient);
    contents::a_withdrawn_report_is_announced(&hospital, &patient);

    let reissued = hospital.change(&film, "reissue");
    hospital.portal.assert_unknown("session", &film);
    assert_eq!([&patient, &expert].map(|it| it.get(&format!("studies/{STUDY}")).code()), ["no_session"; 2]);
    std::thread::scope(|scope| {
        scope.spawn(|| contents::a_study_in_the_pacs_is_retrieved(&hospital));
        endings::a_revocation_ends_a_download(&hospital);
    });
    endings::changes_to_the_study_close_its_film(&hospital);
    endings::wrong_codes_lock_durably(&mut hospital, &reissued);
    endings::links_expire(&hospital, &reissued);
    for secret in [&film, &reissued].into_iter().flat_map(|it| [token(it), it["code"].as_str().expect("a code")]) {
        assert!(
            !hospital.node.log().contains(secret) && files_with(&hospital.node.directory, secret.as_bytes()).is_empty()
        );
    }
    assert!(!hospital.node.log().contains(NAME));
}
