//! Nodes change their addresses after the founding, and no two of them share a peer port.

use serde_json::Value;
use tessera_tests::{A, ALLIANCE, B, C, D, Federation, Node, Scratch, free_port, small_objects, tessera, ticket};

/// Replaces a port in the configuration, in either notation, with a new one as `host:port`.
fn move_port(node: &Node, from: u16, to: u16) -> u16 {
    let (file, to_address) = (node.directory.join("tessera.toml"), format!("\"127.0.0.1:{to}\""));
    let text = std::fs::read_to_string(&file).expect("the configuration");
    let text = text.replace(&format!("\"127.0.0.1:{from}\""), &to_address);
    std::fs::write(file, text.replace(&format!("\"/ip4/127.0.0.1/tcp/{from}\""), &to_address)).expect("written");
    to
}

fn move_core_node(node: &mut Node) {
    node.kill();
    (node.peer, node.core) = (move_port(node, node.peer, free_port()), move_port(node, node.core, free_port()));
}

fn registers(federation: &Federation, index: usize, seed: u32) {
    let (node, folder) = (&federation.nodes[index], federation.scratch.path().join(format!("study-{seed}")));
    small_objects(&folder, seed, 1, 1, node.seat.issuer);
    node.run(&["import", "--wait", &folder.display().to_string()]).success();
    federation.settle();
}

#[track_caller]
fn reaches(from: &Node, to: &Node) {
    let address = Value::from(format!("/ip4/127.0.0.1/tcp/{}", to.peer));
    from.await_status("a connection at the new address", |status| {
        let peer = status["peers"].as_array().and_then(|all| all.iter().find(|peer| peer["name"] == to.seat.name));
        peer.is_some_and(|peer| peer["addresses"][0] == address && peer["connected"] == true)
    });
}

#[test]
fn the_others_learn_the_addresses_of_nodes_that_move() {
    let mut federation = Federation::found(&[ALLIANCE[A], ALLIANCE[B], ALLIANCE[C], ALLIANCE[D].dials_out_only()], &[]);

    println!("a core node moves; the member, which nobody can dial, finds it, and so does the core");
    move_core_node(&mut federation.nodes[A]);
    federation.nodes[A].start();
    reaches(&federation.nodes[D], &federation.nodes[A]);
    federation.settle();
    federation.nodes[B].kill();
    registers(&federation, C, 1);
    let status = federation.nodes[C].await_status("a warning", |it| tessera_tests::warns(it, "hospital-b cannot vote"));
    assert!(!tessera_tests::warns(&status, "hospital-a cannot vote"), "{status:#}");

    println!("all move at once, and are told where the others are");
    federation.nodes[B].start();
    federation.settle();
    federation.nodes[..D].iter_mut().for_each(move_core_node);
    federation.nodes[D].kill();
    let known = |port: fn(&Node) -> u16| {
        let all = federation.nodes[..D].iter().map(|node| format!("{}=127.0.0.1:{}", node.seat.name, port(node)));
        format!("known_addresses = {:?}", Vec::from_iter(all))
    };
    let (peer, core) = (known(|node| node.peer), known(|node| node.core));
    for node in &mut federation.nodes {
        let file = node.directory.join("tessera.toml");
        let text = std::fs::read_to_string(&file).expect("the configuration");
        let text = text.replacen("known_addresses = []", &peer, 1).replacen("known_addresses = []", &core, 1);
        std::fs::write(file, text).expect("written");
        node.start();
    }
    federation.nodes[..D].iter().for_each(|node| reaches(&federation.nodes[D], node));
    registers(&federation, D, 2);
}

#[test]
fn a_shared_peer_port_is_refused_at_founding_and_at_startup() {
    let scratch = Scratch::new();
    let [mut first, mut second] = [A, B].map(|seat| Node::init(&scratch, ALLIANCE[seat]));
    move_port(&second, second.peer, first.peer);
    let [one, other, genesis] =
        [ticket(&first), ticket(&second), scratch.path().join("genesis")].map(|path| path.display().to_string());
    let found = tessera(&["found", "--name", "Test alliance", "--out", &genesis, &one, &other]);
    found.exits_with(1).says(&format!("hospital-a and hospital-b both announce 127.0.0.1:{}", first.peer));
    first.start();
    let in_use = format!("[peer] listen 127.0.0.1:{} is in use by another", first.peer);
    second.run(&["doctor"]).exits_with(1).says(&in_use);
    assert!(second.start_in_vain().contains(&in_use), "{}", second.log());
}
