//! Members who sign as witnesses for an exported ledger, and `tessera verify`, which says without any node whose signatures
//! count, also when somebody changed them.
//!
//! Real processes. What a witness signs is in `consensus/tests/integration/witness.rs`.

use std::path::Path;

use tessera_tests::{A, D, Federation, REGULATOR, tessera};

/// The line that a signer added to a note, with its newline.
fn line_of(note: &str, signer: &str) -> String {
    let begins = format!("\u{2014} {signer} ");
    let line = note.lines().find(|line| line.starts_with(&begins));
    line.unwrap_or_else(|| panic!("{signer} did not sign\n{note}")).to_owned() + "\n"
}

/// Another character of a line's signature, well behind key id and time.
fn other_signature(line: &str) -> String {
    let place = line.len() - 20;
    let other = if line.as_bytes()[place] == b'A' { "B" } else { "A" };
    [&line[..place], other, &line[place + 1..]].concat()
}

/// What anybody could do to the note, and what comes of it.
fn changes_are_found(exported: &str) {
    let verify = |min: &str| tessera(&["verify", exported, "--witnesses-min", min]);
    let checkpoint = Path::new(exported).join("checkpoint");
    let sound = std::fs::read_to_string(&checkpoint).expect("a checkpoint");
    let witness = line_of(&sound, "hospital-d");
    let put = |line: &str| std::fs::write(&checkpoint, sound.replace(&witness, line)).expect("a writable file");

    // One witness is left, and the core's word as it was.
    for (line, said) in [
        (other_signature(&witness), "in the name of hospital-d does not count: the signature is invalid"),
        (
            witness.replace("hospital-d", "hospital-e"),
            "in the name of hospital-e does not count: no member has this name",
        ),
        (String::new(), "Witness regulator signed this checkpoint"),
    ] {
        put(&line);
        verify("1")
            .success()
            .says(said)
            .says("match what the core of")
            .says("Witness regulator signed this checkpoint");
        verify("2")
            .exits_with(1)
            .says("1 hospitals outside the core signed as witnesses, but --witnesses-min requires 2");
    }
    // No note at all.
    for (line, said) in [
        (witness.repeat(2), "two signatures from hospital-d"),
        (witness.repeat(200), "at most 16384 are accepted"),
        (witness.replace(' ', "  "), "a signature line must be an em dash"),
        (witness.replace("hospital-d", "zz"), "not sorted by name"),
    ] {
        put(&line);
        verify("0").exits_with(1).says(said);
    }
    put(&witness);
    verify("2").success();
}

pub fn members_sign_as_witnesses_and_anybody_can_check_whose_signatures_count(federation: &mut Federation) {
    let exported = federation.scratch.path().join("exported").display().to_string();
    let export = ["export", "--witnesses", &exported];
    let states = federation.settle();

    federation.nodes[A].run(&export).success().says("2 of 2 members outside the core signed as witnesses");
    let verified = tessera(&["verify", &exported, "--witnesses-min", "2"]).success();
    for witness in [D, REGULATOR] {
        let id = states[witness]["node"].as_str().expect("a node's number");
        let is_named = |line: &str| line.starts_with("Witness") && line.ends_with(id);
        assert!(verified.stdout.lines().any(is_named), "{id} is not named\n{}", verified.stdout);
    }
    tessera(&["verify", &exported, "--witnesses-min", "3"])
        .exits_with(1)
        .says("2 hospitals outside the core signed as witnesses, but --witnesses-min requires 3");
    changes_are_found(&exported);

    // Who can't be asked is named, and what the others say counts. A witness signs its own export too.
    federation.nodes[D].kill();
    let said = federation.nodes[REGULATOR].run(&export).success();
    said.says("1 of 2 members outside the core signed as witnesses").says("hospital-d did not sign: ");
    tessera(&["verify", &exported, "--witnesses-min", "1"]).success().says("Witness regulator signed this checkpoint");
    tessera(&["verify", &exported, "--witnesses-min", "2"]).exits_with(1);

    // Without being asked nobody signs.
    federation.nodes[A].run(&["export", &exported]).success();
    let unsigned = tessera(&["verify", &exported]).success();
    assert!(!unsigned.stdout.contains("Witness"), "{}", unsigned.stdout);

    federation.nodes[D].start();
    federation.settle();
}
