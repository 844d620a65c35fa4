//! An upgraded node keeps its continuous copy at a partner that runs release 0.3 or 0.4, and is restored from there.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use tessera_tests::{A, ALLIANCE, D, Federation, Node, WORK_DEADLINE, kept_exactly, small_objects, wait_until, warns};

fn await_copy(owner: &Node) {
    let now = UNIX_EPOCH.elapsed().expect("a clock").as_secs();
    owner.await_status("the copy", |it| {
        it["off_site"][0]["copied_at"].as_u64() > Some(now) && it["off_site"][0]["failure"].is_null()
    });
}

pub fn restore_from_old_partner(current: &Path) {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[D]], &[]);
    let Federation { nodes, scratch } = &mut federation;
    let [partner, owner] = &mut nodes[..] else { panic!("two nodes") };
    let [sheet, approval] = ["sheet", "approval"].map(|it| scratch.path().join(it).display().to_string());
    let (disk, config) = (scratch.folder("disk").display().to_string(), owner.directory.join("tessera.toml"));
    partner.run(&["partner", "grant", owner.seat.name, "--gigabytes", "1", "--directory", &disk]).success();
    let section = "\n[[off_site]]\nname = 'partner'\npartner = 'hospital-a'\ninterval_ms = 200\n";
    fs::write(&config, fs::read_to_string(&config).expect("the configuration") + section).expect("written");
    owner.replace_program(current);
    owner.run(&["off-site", "sheet", "--out", &sheet]).success();
    await_copy(owner);
    // The base is written, so only the change log has these records.
    let images = small_objects(&scratch.folder("images"), 1, 2, 2, owner.seat.issuer);
    owner.send(&images);
    await_copy(owner);
    owner.kill();
    fs::remove_dir_all(&owner.directory).expect("lost");

    wait_until("the partner to notice the loss", WORK_DEADLINE, || {
        drop(partner.run(&["partner", "approve", owner.seat.name, "--out", &approval]));
        fs::metadata(&approval).ok()
    });
    owner.run(&["restore", "--sheet", &sheet, "--approval", &approval]).success();
    owner.start();
    owner.await_status("the takeover", |it| !warns(it, "keys are still valid") && !warns(it, "not caught up"));
    kept_exactly(owner, &images, &scratch.folder("retrieved"));
    await_copy(owner);
    println!("an upgraded node is restored from its continuous copy at a partner that runs the release");
}
