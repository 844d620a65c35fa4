//! OpenID Connect sign-in against npm's `oidc-provider`, which `tests/js/oidc_sign_in.mjs` starts.

use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use tessera_tests::{A, ALLIANCE, Client, Node, Scratch, cache_folder, free_port, run, tests_folder};

const SECRET: &str = "a secret: 100% +/=";
/// Not the node's address, so that the browser treats the provider as another site.
const PROVIDER_HOST: &str = "127.0.0.2";
const SETTINGS: &str = r#"
client_id = "tessera"
client_secret_file = "secret.txt"
ca_file = "provider.pem"
label = "医院统一认证"
scopes = ["profile", "roles"]
groups_claim = "realm_access.roles"
mapping = [
    { value = "doctors", roles = ["physician"], title = "resident" },
    { value = "nurses", roles = ["nurse"] },
    { claim = "rank", value = "主任医师", title = "chief" },
]
"#;

/// Adds `[oidc]` to the configuration, and creates the provider's certificate.
fn configure(node: &Node, issuer: &str) {
    let mut openssl = Command::new("openssl");
    openssl.current_dir(&node.directory).args(["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=id"]);
    openssl.args(["-addext", &format!("subjectAltName=IP:{PROVIDER_HOST}"), "-addext", "basicConstraints=CA:FALSE"]);
    openssl.args(["-keyout", "provider.key", "-out", "provider.pem"]);
    run(openssl).success();
    let (file, redirect) = (node.directory.join("tessera.toml"), node.url("/api/v1/session/oidc/callback"));
    let before = std::fs::read_to_string(&file).expect("the configuration");
    let after = format!("{before}\n[oidc]\nissuer = \"{issuer}\"\nredirect_url = \"{redirect}\"{SETTINGS}");
    std::fs::write(file, after).expect("written");
}

#[test]
fn users_sign_in_at_a_provider_with_mapped_roles() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let issuer = format!("https://{PROVIDER_HOST}:{}", free_port());
    configure(&node, &issuer);
    assert!(node.start_in_vain().contains("[oidc] client_secret_file"));
    std::fs::write(node.directory.join("secret.txt"), format!("\u{feff}{SECRET}\r\n")).expect("written");
    assert!(!node.run(&["config"]).success().says("secret.txt").stdout.contains(SECRET));
    node.start();
    assert_eq!(Client::anonymous(&node).get("/dicom-web/studies").code(), "auth.required");

    let printed = node.run(&["user", "add", "admin", "--role", "administrator"]).success().stdout;
    let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let settings = json!({
        "origin": node.url(""),
        "issuer": issuer,
        "secret": SECRET,
        "certificate": node.directory.join("provider.pem"),
        "key": node.directory.join("provider.key"),
        "password": password,
        "packages": cache_folder().join("playwright"),
        "shots": std::env::var_os("TESSERA_SHOTS").map_or_else(|| scratch.folder("shots"), PathBuf::from),
    });
    let mut walk = Command::new("node");
    walk.arg(tests_folder().join("js/oidc_sign_in.mjs")).arg(settings.to_string());
    run(walk).success();

    let users = node.run(&["user", "list"]).success().says("Admin@oidc").says("external, disabled").stdout;
    assert_eq!(users.lines().count(), 3, "{users}");
    let trail = Client::anonymous(&node).signed_in("admin", password).post("/api/v1/audit/export", &json!({})).text;
    for parts in [
        [",li.wei,physician,account_added,", "roles physician; title chief"],
        [",li.wei,nurse,account_changed,", "roles nurse; title none"],
        [",li.wei,nurse,sign_in_failed,", "account.disabled"],
        ["account.no_mapped_role", "cook"],
        [",sign_in_failed,", "oidc.invalid_response"],
    ] {
        assert!(trail.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{parts:?} in {trail}");
    }
    assert!(!node.log().contains(SECRET));
}
