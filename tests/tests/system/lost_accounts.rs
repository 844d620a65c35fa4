//! A node that loses its accounts with the archive database stays closed.

use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, copy_directory, put_back};

fn assert_closed_until_an_account_is_added(node: &mut Node) {
    node.start();
    node.run(&["status"]).says("accounts were lost").says("tessera restrictions confirm");
    let anonymous = Client::anonymous(node);
    let refused = anonymous.get("/dicom-web/studies");
    assert_eq!((refused.status, refused.code().as_str()), (401, "auth.accounts_lost"));
    assert!(refused.text.contains("tessera user add"), "{}", refused.text);
    assert_eq!(anonymous.get("/").status, 303);

    let user = Client::new_user(node, "li", &["--role", "physician"]);
    assert_eq!(user.get("/dicom-web/studies").status, 200);
    assert_eq!(anonymous.get("/dicom-web/studies").code(), "auth.required");
    node.kill();
}

/// The journal's files have survived, so nothing waits.
fn assert_replayed(node: &mut Node) {
    node.start();
    assert_eq!(Client::anonymous(node).get("/dicom-web/studies").code(), "auth.required");
    node.run(&["restrictions", "status"]).success().says("replayed: 4").says("Nothing waits");
    node.kill();
}

#[test]
fn a_restored_or_rebuilt_database_does_not_reopen_the_node() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let (database, backup) = (node.directory.join("archive/db"), scratch.path().join("backup"));
    node.start();
    node.kill();
    copy_directory(&database, &backup);
    node.start();
    assert_eq!(Client::anonymous(&node).get("/dicom-web/studies").status, 200);
    node.run(&["user", "add", "li", "--role", "physician"]).success();
    node.kill();

    put_back(&backup, &database);
    assert_replayed(&mut node);
    std::fs::remove_dir_all(&database).expect("removed");
    node.run(&["rebuild-archive"]).success();
    assert_replayed(&mut node);

    // A start writes a missing marker again.
    std::fs::remove_file(node.directory.join("sign-in-required")).expect("the marker");
    node.start();
    node.kill();
    std::fs::remove_dir_all(&database).expect("removed");
    std::fs::remove_dir_all(node.directory.join("restrictions")).expect("removed");
    node.run(&["rebuild-archive"]).success();
    assert_closed_until_an_account_is_added(&mut node);
}
