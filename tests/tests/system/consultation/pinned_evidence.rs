//! A county reads for a township, drops the images a week later, and gets them back for a dispute.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::{Value, json};
use tessera_tests::{Client, Federation, Node, Role, Scratch, Seat, files_below, run};

use super::{CASES, Expert, ROSTER, SEATS, STUDY, document, request};
use crate::recognition::studies::{PATIENT, SLICES, await_value, file, store, text};

const COUNTY: usize = 0;
const TOWNSHIP: usize = 1;
const EIGHT_DAYS_S: i32 = 8 * 86_400;

/// Returns the contract's ID.
fn agree(federation: &Federation) -> String {
    let [county, township] = [COUNTY, TOWNSHIP].map(|node| &federation.nodes[node]);
    let propose = ["contract", "propose", "--with", "township", "--hours", "24", "--pinned-evidence"];
    county.run(&propose).exits_with(1).says("needs protocol 4");
    county.run(&[&propose[..], &["--purpose", "consultation"]].concat()).success();
    let roster = String::from_iter(ROSTER.split_inclusive('\n').filter(|it| !it.starts_with("resident")));
    county.run(&["consult", "roster", &file(federation, "roster.csv", roster)]).success();
    federation.settle();
    township.run(&["contract", "list"]).success().says("at least 15 years");
    let contract = township.ask(&["contract", "list"])[0].clone();
    assert_eq!(contract["purposes"], json!(["consultation", "pinned-evidence"]));
    township.run(&["contract", "agree", text(&contract["contract"])]).success();
    federation.settle();
    text(&contract["contract"]).to_owned()
}

#[track_caller]
fn await_place(client: &Client, id: &str, place: &str) -> Value {
    let item = || client.get(&format!("{CASES}/{id}/pinned-evidence")).json()["items"][0].clone();
    await_value(place, item, |it| it["place"] == place && it["pinned_until"].is_string())
}

/// The contents of the files that the command writes.
#[track_caller]
fn exported(federation: &Federation, id: &str, name: &str, code: i32) -> BTreeSet<Vec<u8>> {
    let folder = federation.scratch.path().join(name);
    federation.nodes[COUNTY].run(&["consult", "evidence", id, "--to", &folder.display().to_string()]).exits_with(code);
    files_below(&folder).iter().map(|it| std::fs::read(it).expect("a file")).collect()
}

/// The names in the dispute's archive.
fn archived(federation: &Federation, officer: &Client, id: &str) -> String {
    let (mut download, path) = (officer.clone(), federation.scratch.path().join("evidence.zip"));
    download.options.extend(["--output".to_owned(), path.display().to_string()]);
    assert_eq!(download.get(&format!("{CASES}/{id}/evidence")).status, 200);
    let mut list = Command::new("python3");
    list.args(["-X", "utf8", "-m", "zipfile", "-l"]).arg(path);
    run(list).success().stdout
}

fn pass_eight_days(federation: &mut Federation) {
    federation.nodes.iter_mut().for_each(Node::kill);
    for node in &mut federation.nodes {
        node.set_clock(EIGHT_DAYS_S);
        node.start();
        node.confirm_clock(EIGHT_DAYS_S);
    }
    federation.settle();
    let backup = federation.scratch.path().join("backup").display().to_string();
    federation.nodes[TOWNSHIP].run(&["backup", "--to", &backup]).success();
    // The workers would notice the new time only within a minute.
    federation.nodes[COUNTY].kill();
    federation.nodes[COUNTY].start();
}

#[test]
fn dropped_images_return_for_a_dispute_after_the_contract_and_an_opt_out() {
    let scratch = Scratch::new();
    let mut nodes =
        [Seat::new("county", "COUNTY", Role::Core), SEATS[super::TOWNSHIP]].map(|it| Node::init(&scratch, it));
    nodes.iter_mut().for_each(Node::own_clock);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    store(&federation, TOWNSHIP, &[STUDY]);
    let (expert, contract) = (Expert::new(&federation.nodes[COUNTY], "senior", "associate-chief"), agree(&federation));
    let case = federation.nodes[TOWNSHIP].ask(&request(&[]));
    let id = text(&case["summary"]["id"]);
    expert.accept(id);
    assert!(expert.opens(STUDY));
    document::mark_key_image(&expert, id);
    expert.submit(id, "未见异常。", "");
    await_place(&expert.client, id, "here");
    let read = exported(&federation, id, "read", 0);

    pass_eight_days(&mut federation);
    let client = Client::anonymous(&federation.nodes[COUNTY]).signed_in(expert.name, &expert.password);
    await_place(&client, id, "at-holder");
    assert_eq!((read.len(), exported(&federation, id, "dropped", 1).len()), (SLICES as usize, 1));
    let reclaim = || client.post(&format!("{CASES}/{id}/pinned-evidence/returns"), &json!({}));
    assert_eq!(reclaim().code(), "consultation.invalid");
    federation.nodes[TOWNSHIP].run(&["contract", "end", &contract]).success();
    federation.nodes[COUNTY].run(&["remove", "township"]).exits_with(1).says("reclaim-evidence --from township");
    federation.nodes[TOWNSHIP].run(&["consent", "opt-out", "--id", PATIENT]).success();

    federation.nodes[TOWNSHIP].kill();
    client.post(&format!("{CASES}/{id}/appraisals"), &json!({"action": "dispute", "reason": "家属投诉"})).json();
    assert_eq!(await_place(&client, id, "unavailable")["objects_here"], 1);
    let officer = Client::new_user(&federation.nodes[COUNTY], "officer", &["--role", "administrator"]);
    let names = archived(&federation, &officer, id);
    assert!(["（不完整）/1/", "影像存放说明.txt", "影像清单1.json"].iter().all(|it| names.contains(it)), "{names}");

    assert_eq!(federation.nodes[COUNTY].ask(&["consult", "reclaim-evidence", "--from", "township"]), 1);
    federation.nodes[TOWNSHIP].start();
    assert_eq!(reclaim().status, 204);
    await_place(&client, id, "here");
    assert!(exported(&federation, id, "returned", 0) == read);
    assert_eq!(archived(&federation, &officer, id).matches("阅片时影像/1/").count(), SLICES as usize);
    let left = || federation.nodes[COUNTY].ask(&["consult", "reclaim-evidence", "--from", "township"]);
    await_value("the end of the return", left, |it| *it == 0);
    federation.nodes[COUNTY].run(&["remove", "township"]).success();
}
