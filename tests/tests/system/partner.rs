//! The off-site copy at a partner hospital that can be reached only through a relay.

use std::fs;
use std::path::Path;

use tessera_tests::{
    A, ALLIANCE, Client, Federation, Node, Role, Sample, Scratch, Seat, WORK_DEADLINE, curl, files_with, large_object,
    small_objects, wait_until, warns,
};

use crate::off_site::{add_section, await_copy};

const OWNER: usize = 1;
const PARTNER: usize = 2;
const TARGET: &str = "[[off_site]]\nname = 'partner'\npartner = 'keeper'\ninterval_ms = 200\n";

/// Hospital A is the core and the relay. It also asks the partner for storage, but is granted none.
fn found() -> Federation {
    let scratch = Scratch::new();
    let member = |name, issuer| Seat::new(name, issuer, Role::Member).dials_out_only();
    let nodes = [ALLIANCE[A], member("owner", "SITEB"), member("keeper", "SITEC")].map(|it| Node::init(&scratch, it));
    // Less than the images, so that connections end in the middle of the copy and of the restore.
    nodes[A].configure(&[("carries", "true"), ("carried_bytes_max", "8388608")]);
    nodes[PARTNER].configure(&[("relays", "['hospital-a']")]);
    [A, OWNER].iter().for_each(|node| add_section(&nodes[*node], TARGET));
    Federation::of(scratch, nodes.into(), &[])
}

fn grant(partner: &Node, disk: &Path) {
    let grant = |node, directory: &Path| {
        partner.run(&["partner", "grant", node, "--gigabytes", "1", "--directory", &directory.display().to_string()])
    };
    grant("nobody", disk).exits_with(1).says("no other active node");
    grant("owner", &disk.join("missing")).exits_with(1).says("cannot use the directory");
    grant("owner", &partner.directory).exits_with(1).says("outside the node's own");
    grant("owner", disk).success();
}

/// Deletes the node's directory while it receives images.
fn lose_disk(node: &mut Node, images: &Path) {
    let before = node.status().expect("it runs")["objects"].as_u64();
    let mut import = node.command();
    import.arg("import").arg(images).arg("--dir").arg(&node.directory);
    let importing = std::thread::spawn(move || tessera_tests::run(import));
    node.await_status("the ingest", |status| status["objects"].as_u64() > before);
    node.kill();
    fs::remove_dir_all(&node.directory).expect("lost");
    drop(importing.join().expect("it ends"));
}

fn restore(federation: &Federation, sheet: &str) {
    let (scratch, owner, partner) = (&federation.scratch, &federation.nodes[OWNER], &federation.nodes[PARTNER]);
    let [sheet, approval] =
        [scratch.file("sheet", sheet), scratch.path().join("approval")].map(|it| it.display().to_string());
    owner.run(&["restore", "--sheet", &sheet]).exits_with(1).says("--approval");
    let text = wait_until("the partner to notice the loss", WORK_DEADLINE, || {
        drop(partner.run(&["partner", "approve", "owner", "--out", &approval]));
        fs::read_to_string(&approval).ok()
    });
    let restore = |text: &str| {
        scratch.file("approval", text);
        owner.run(&["restore", "--sheet", &sheet, "--approval", &approval])
    };
    restore(&text[..text.len() - 9]).exits_with(1).says("is damaged");
    restore(&format!("\u{feff}{}", text.replace('\n', "\r\n"))).success();
    let other = scratch.file("sheet", federation.nodes[A].run(&["off-site", "sheet"]).success().stdout);
    let listed = owner.run(&["restore", "--list", "--sheet", &other.display().to_string(), "--approval", &approval]);
    listed.exits_with(1).says("not for the node of this recovery sheet");
}

fn assert_served(node: &Node, image: &Sample, folder: &Path) {
    let token = node.run(&["token", "add", "viewer", "--role", "physician"]).success().stdout;
    let (bearer, out) = (format!("Authorization: Bearer {}", token.trim()), folder.join("study").display().to_string());
    let url = node.url(&format!("/dicom-web/studies/{}", image.study));
    assert_eq!(curl(&url, &["--header", &bearer, "--output", &out], ["%{http_code}"; 2])[1], "200");
    // The file's own header is not sent.
    assert_eq!(files_with(folder, &fs::read(&image.file).expect("the image")[1024..]).len(), 1);
}

#[test]
fn a_node_that_loses_its_disk_during_ingest_returns_from_its_partner_with_its_restrictions() {
    let mut federation = found();
    let (scratch, owner, partner) = (&federation.scratch, &federation.nodes[OWNER], &federation.nodes[PARTNER]);
    let [disk, late] = ["disk", "late"].map(|name| scratch.folder(name));
    grant(partner, &disk);
    let images: Vec<Sample> = vec![large_object(&scratch.path().join("large.dcm"), 2, 6, "PATIENT-4711", "SITEB")];
    let (study, patient) = (images[0].study.as_str(), "hospital:SITEB/PATIENT-4711");
    owner.send(&images);
    small_objects(&late, 3, 2, 100, "SITEB");
    Client::new_user(owner, "li", &["--role", "physician"]);
    let token = owner.run(&["token", "add", "his"]).success().stdout;
    let his = Client::anonymous(owner).with_header(&format!("Authorization: Bearer {}", token.trim()));
    assert_eq!(his.get("/api/v1/sites").status, 200);
    let sheet = owner.run(&["off-site", "sheet"]).success().stdout;
    federation.settle();
    await_copy(owner);
    federation.nodes[A].await_status("its refusal", |status| warns(status, "granted this node no storage"));
    assert!(partner.ask(&["partner", "list"])[0]["used_bytes"].as_u64() > Some(8 << 20));
    for clear in [study, "PATIENT-4711", "legal_name", "secrets.json"] {
        assert!(files_with(&disk, clear.as_bytes()).is_empty(), "{clear}");
    }
    let early = scratch.path().join("early").display().to_string();
    partner.run(&["partner", "approve", "owner", "--out", &early]).exits_with(1).says("still connected");

    // The copy is frozen first, so only the ledger can bring these restrictions back.
    partner.run(&["partner", "grant", "owner", "--gigabytes", "0"]).success();
    owner.run(&["sensitive", "set", study, "--mark", "hiv", "--reason", "test"]).success();
    owner.run(&["token", "revoke", "his"]).success();
    owner.await_status("the refusal", |status| warns(status, "the quota is used up"));
    federation.settle();
    lose_disk(&mut federation.nodes[OWNER], &late);

    restore(&federation, &sheet);
    federation.nodes[PARTNER].run(&["partner", "grant", "owner", "--gigabytes", "1"]).success();
    federation.nodes[OWNER].start();
    let owner = &federation.nodes[OWNER];
    wait_until("the restrictions", WORK_DEADLINE, || {
        (owner.history(patient).first()?["marks"][0] == "hiv" && his.get("/api/v1/sites").status == 401).then_some(())
    });
    let retrieved = federation.scratch.folder("retrieved");
    assert_served(owner, &images[0], &retrieved);
    await_copy(owner);
    federation.nodes[PARTNER].run(&["partner", "undelete", "owner", "--days", "1"]).success();
    federation.nodes[PARTNER].run(&["partner", "end", "owner"]).success();
    federation.nodes[PARTNER].run(&["partner", "list"]).success().says("no other node");
}
