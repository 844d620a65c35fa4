//! A hosted clinic moves to another hospital's node.

use tessera_tests::{
    A, ALLIANCE, B, Federation, Node, Role, Scratch, Seat, dcmtk, entries_of, kept_exactly, small_objects, warns,
};

use crate::hl7::feed::append_config;

const CLINIC: &str = "\n[[site]]\nid = 'clinic'\nlegal_name = 'Clinic'\nissuer = 'CLINIC'\nae_title = 'CLINIC'\n";

#[test]
fn a_site_moves_with_its_images_and_leaves_none_behind() {
    let scratch = Scratch::new();
    let nodes = [ALLIANCE[A], Seat { role: Role::Member, ..ALLIANCE[B] }].map(|seat| Node::init(&scratch, seat));
    append_config(&nodes[B], CLINIC);
    let mut federation = Federation::of(scratch, nodes.into(), &[]);
    federation.nodes[A].kill();
    append_config(&federation.nodes[A], CLINIC);
    federation.nodes[A].start();
    let (new, old) = (&federation.nodes[A], &federation.nodes[B]);
    let samples = small_objects(&federation.scratch.folder("images"), 1, 1, 1, "CLINIC");
    let (port, file) = (old.dicom.to_string(), samples[0].file.display().to_string());
    let send = || dcmtk("storescu", &["-d", "-aec", "CLINIC", "127.0.0.1", &port, &file]);
    send().success();
    new.await_status("the study is registered", |status| entries_of(status, "study") == 1);

    let folder = federation.scratch.folder("export").display().to_string();
    let (export, release) =
        (["site", "export", "clinic", "--to", &folder], ["site", "release", "clinic", "--receipt", &folder]);
    old.run(&export).exits_with(1).says("tessera site move");
    old.run(&["site", "move", "clinic", "--to", new.seat.name]).success();
    federation.settle();
    new.run(&["site", "move", "clinic", "--to", new.seat.name]).success();
    old.await_status("it has restarted without the site", |status| warns(status, "is still here"));
    new.await_status("it waits for the data", |status| warns(status, "tessera site import"));
    send().says("has moved to the node");

    old.run(&export).success().says("Studies: 1, objects: 1");
    old.run(&release).exits_with(1).says("no valid receipt");
    new.run(&["site", "import", &folder]).success().says("The import is complete");
    kept_exactly(new, &samples, &federation.scratch.folder("retrieved"));
    old.run(&release).success().says("Studies deleted from this node: 1");
    assert_eq!(entries_of(&federation.settle()[A], "study"), 1);
    assert_eq!(new.history(&format!("hospital:CLINIC/{}", samples[0].patient_id)).len(), 1);
}
