//! End dates are reported and renewed, and the support file discloses nothing.

use std::ffi::OsStr;
use std::fs;
use std::process::Command;

use serde_json::Value;
use tessera_tests::{
    A, ALLIANCE, B, Client, Node, Phantom, Scratch, WORK_DEADLINE, free_port, run, tessera_program, wait_until,
};

fn reports(node: &Node, code: &str) -> bool {
    let rows: Vec<Value> = serde_json::from_str(&node.run(&["doctor", "--json"]).stdout).expect("JSON");
    rows.iter().any(|it| it["code"] == code)
}

/// Runs a program with a shifted clock. The `faketime` command is unreliable: it fails if a killed process with the same
/// ID has left libfaketime's semaphore behind.
fn with_clock(program: impl AsRef<OsStr>, offset: &str) -> Command {
    let mut command = Command::new(program);
    command.env("LD_PRELOAD", "/usr/$LIB/faketime/libfaketime.so.1").env("FAKETIME", offset);
    command
}

/// Writes a certificate for a year that began so long ago.
fn certify(node: &Node, began: &str) {
    let request = "req -x509 -newkey rsa:2048 -nodes -days 365 -subj /CN=film -keyout film.key -out film.pem";
    let mut command = with_clock("openssl", began);
    command.args(request.split(' ')).current_dir(&node.directory);
    run(command).success();
}

#[test]
fn an_expired_certificate_is_an_error_in_a_file_and_at_a_proxy() {
    let (scratch, port) = (Scratch::new(), free_port());
    let (mut front, behind) = (Node::init(&scratch, ALLIANCE[A]), Node::init(&scratch, ALLIANCE[B]));
    let portal = |listen: u16| format!("listen = '127.0.0.1:{listen}'\npublic_url = 'https://127.0.0.1:{port}/'\n");
    front.replace_section("portal", &(portal(port) + "tls_certificate = 'film.pem'\ntls_key = 'film.key'\n"));
    behind.replace_section("portal", &portal(free_port()));
    for (began, expected) in [("-1d", [false, false]), ("-320d", [true, false]), ("-400d", [false, true])] {
        certify(&front, began);
        assert_eq!(["certificate.expiring", "certificate.expired"].map(|it| reports(&front, it)), expected, "{began}");
    }
    assert!(!reports(&behind, "certificate.expired"));
    assert_eq!([&front, &behind].map(|it| reports(it, "certificate.wrong_host")), [true, false]);
    front.start();
    front.run(&["doctor"]).exits_with(1).says("[portal] tls_certificate expired at");
    behind.run(&["doctor"]).exits_with(1).says("[portal] public_url expired at");
    assert_eq!(front.ask(&["expiries"])[0]["state"], "expired");
}

#[test]
fn an_expired_token_says_so_and_works_again_once_renewed() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.own_clock();
    node.start();
    node.run(&["user", "add", "root", "--role", "administrator"]).success();
    let token = node.run(&["token", "add", "pacs", "--days", "1"]).success().stdout;
    let program = Client::at(node.url("")).with_header(&format!("Authorization: Bearer {}", token.trim()));
    assert_eq!(node.ask(&["expiries"])[0]["state"], "valid");
    assert!(!node.run(&["token", "list"]).success().stdout.contains("expired"));
    let mut later = with_clock(tessera_program(), "+2d");
    later.args(["token", "list", "--dir"]).arg(&node.directory);
    later.env("LC_ALL", "C");
    run(later).success().says("expired: run");
    node.set_clock(2 * 86_400);
    node.confirm_clock(2 * 86_400);
    wait_until("the finding", WORK_DEADLINE, || reports(&node, "token.expired").then_some(()));
    let refusal = program.get("/dicom-web/studies");
    assert_eq!(refusal.code(), "account.invalid_token");
    assert!(refusal.text.contains("the token has expired (pacs, "), "{}", refusal.text);
    node.run(&["token", "renew", "pacs"]).success();
    assert!(program.get("/dicom-web/studies").status < 300);
    assert!(!reports(&node, "token.expired"));
}

#[test]
fn the_support_file_has_no_patient_data_or_secrets() {
    let (scratch, name) = (Scratch::new(), ALLIANCE[A].issuer);
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("alerts", &format!("webhook = 'http://127.0.0.1:{}/planted?key=planted'\n", free_port()));
    node.start();
    let phantom = Phantom::generate(scratch.path(), &[name], &["--patients", "2", "--slices", "2"]);
    node.send(&[phantom.of(name)]);
    let password = node.run(&["user", "add", "planted-user", "--role", "privacy-officer"]).success().stdout;
    let token = node.run(&["token", "add", "planted-token"]).success().stdout;
    node.run(&["user", "set", "planted-user", "--disable"]).success();
    let mut planted = vec!["planted".to_owned(), name.into(), token.trim().into()];
    planted.extend(password.split_whitespace().filter(|it| it.len() >= 12).map(String::from));
    planted.extend(phantom.persons().into_iter().flat_map(|it| [it.patient_id, it.number, it.name]));
    planted.extend(phantom.examinations(name).into_iter().map(|it| it.study));
    let (file, config) = (scratch.path().join("support.json"), node.directory.join("tessera.toml"));
    let bundle = |node: &Node| {
        node.run(&["doctor", "--bundle", file.to_str().expect("a path")]).success();
        let text = fs::read_to_string(&file).expect("a support file");
        assert_eq!(planted.iter().find(|it| !it.is_empty() && text.contains(it.as_str())), None, "{text}");
        serde_json::from_str::<Value>(&text).expect("JSON")
    };

    let running = bundle(&node);
    assert!(running["metrics"]["objects"].as_u64() > Some(0) && running["checks"].to_string().contains("duty.office"));
    assert_eq!(running["expiries"][0]["kind"], "token");
    node.kill();
    node.run(&["doctor", "--bundle", config.to_str().expect("a path")]).exits_with(1).says("choose another name");
    assert_eq!(bundle(&node)["config"]["alerts"]["webhook"], "(set)");
    fs::write(&config, "planted = planted").expect("written");
    assert!(bundle(&node)["config"].is_null());
}
