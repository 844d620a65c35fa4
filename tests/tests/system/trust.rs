//! A node behind nginx, a renewed certificate, and users whom the identity provider blocks.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::json;
use tessera_tests::{
    A, ALLIANCE, Client, Node, Process, Scratch, WORK_DEADLINE, curl, files_with, free_port, large_object,
    python_program, run, tests_folder, wait_until, warns,
};

const PATIENT: &str = "P-770077";
/// Each has 2 MiB. Together they exceed what the sockets on the way can hold.
const FRAMES: u32 = 24;

/// Writes NAME.pem and NAME.key.
fn certificate(folder: &Path, name: &str) {
    let options = format!("req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.pem");
    let mut openssl = Command::new("openssl");
    openssl.current_dir(folder).args(options.split(' ')).args(["-addext", "subjectAltName=IP:127.0.0.1"]);
    run(openssl).success();
}

/// A download whose client has stopped reading.
struct Download(Child);

impl Download {
    fn start(client: &Client, url: &str) -> Self {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--max-time", "300", url]).args(&client.options).stdout(Stdio::piped());
        let mut this = Self(curl.spawn().expect("curl"));
        this.0.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("a first byte");
        this
    }

    #[track_caller]
    fn assert_cut_off(self) {
        let bytes = self.0.wait_with_output().expect("its end").stdout.len();
        assert!(bytes < (FRAMES as usize - 1) << 21, "{bytes} bytes");
    }
}

/// The shipped configuration with other ports and paths, and a server with nginx's defaults.
struct Nginx {
    process: Process,
    folder: PathBuf,
}

impl Nginx {
    fn start(scratch: &Scratch, [console, portal, default]: [u16; 3], [http, films]: [u16; 2]) -> Self {
        let folder = scratch.folder("nginx");
        certificate(&folder, "console");
        certificate(&folder, "portal");
        let at = folder.display().to_string();
        let shipped = include_str!("../../../packaging/nginx.conf")
            .replace(":8042;", &format!(":{http};"))
            .replace(":8081;", &format!(":{films};"))
            .replace("listen 443", &format!("listen 127.0.0.1:{console}"))
            .replace("listen 8443", &format!("listen 127.0.0.1:{portal}"))
            .replace("/etc/nginx/tessera", &at)
            .replace("/var/log/nginx", &at);
        let spools =
            ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|it| format!("{it}_temp_path {at}/spool;"));
        let whole = format!(
            "daemon off; master_process off; pid {at}/pid; error_log stderr warn; events {{}}
             http {{ access_log off; {} {shipped}
             server {{ listen 127.0.0.1:{default}; location / {{ proxy_pass http://127.0.0.1:{http}; }} }} }}",
            spools.concat()
        );
        let mut command = Command::new("/usr/sbin/nginx");
        command.args(["-e", "stderr", "-c"]).arg(scratch.file("nginx.conf", whole));
        let process = Process::start("nginx", &folder, command);
        wait_until("nginx to listen", WORK_DEADLINE, || folder.join("pid").exists().then_some(()));
        Self { process, folder }
    }

    /// It comes from 127.0.0.9, and claims another address.
    fn client(&self, name: &str, port: u16) -> Client {
        let (mut client, trusted) =
            (Client::at(format!("https://127.0.0.1:{port}")), self.folder.join(format!("{name}.pem")));
        client.options =
            vec!["--interface".into(), "127.0.0.9".into(), "--cacert".into(), trusted.display().to_string()];
        client.with_header("X-Forwarded-For: 192.0.2.7")
    }

    /// nginx unlinks such a file at once, but that changes its folder.
    fn last_spooled(&self) -> std::time::SystemTime {
        self.folder.join("spool").metadata().and_then(|it| it.modified()).expect("a folder")
    }
}

#[test]
fn the_console_and_the_portal_work_behind_the_shipped_nginx_configuration() {
    let (scratch, [console, portal, default, films]) = (Scratch::new(), [(); 4].map(|()| free_port()));
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    node.replace_section("trust", "proxies = ['127.0.0.1']");
    let public = format!("public_url = 'https://127.0.0.1:{portal}/film/'\ntrusted_proxies = ['127.0.0.1']");
    node.replace_section("portal", &format!("listen = '127.0.0.1:{films}'\n{public}"));
    node.start();
    let mut nginx = Nginx::start(&scratch, [console, portal, default], [node.http, films]);
    let (browser, phone, spooled) =
        (nginx.client("console", console), nginx.client("portal", portal), nginx.last_spooled());

    let printed = node.run(&["user", "add", "li", "--role", "radiologist,registrar,privacy-officer"]).success().stdout;
    let password = printed.lines().find_map(|line| line.strip_prefix("password: ")).expect("a password");
    let credentials = json!({"name": "li", "password": password});
    assert_eq!([&browser, &phone].map(|it| it.get("/console/").status), [200, 404]);
    let page = browser
        .clone()
        .with_header("User-Agent: Mozilla/5.0")
        .with_header(&format!("Origin: https://127.0.0.1:{console}"));
    assert!(page.post("/api/v1/session", &credentials).set_cookie.contains("; Secure"));
    let mut direct =
        Client::anonymous(&node).with_header("X-Forwarded-For: 192.0.2.7").with_header("X-Forwarded-Proto: https");
    direct.options.extend(["--interface".into(), "127.0.0.8".into()]);
    assert!(!direct.post("/api/v1/session", &credentials).set_cookie.contains("; Secure"));
    let user = page.signed_in("li", password);
    assert_ne!(user.post("/api/v1/changes?after=session.none", &json!({})).json()["stamps"]["session"], "none");

    let large = large_object(&scratch.path().join("large.dcm"), 1, FRAMES, PATIENT, "SITEA");
    let bytes = std::fs::read(&large.file).expect("the object");
    let body = [&b"--PART\r\nContent-Type: application/dicom\r\n\r\n"[..], &bytes, b"\r\n--PART--\r\n"].concat();
    let uploader =
        user.clone().with_header("Content-Type: multipart/related; type=\"application/dicom\"; boundary=PART");
    uploader.upload("/dicom-web/studies", &scratch.file("upload", body)).json();
    let film = user.post("/api/v1/films", &json!({"study": large.study})).json();
    let secret = film["url"].as_str().and_then(|it| it.split_once('=')).expect("a token").1;
    phone.post("/film/api/session", &json!({"token": secret, "code": film["code"]})).json();
    let trail = user.post("/api/v1/audit/export", &json!({})).text;
    for parts in [["radiologist,sign_in,", "127.0.0.9"], ["radiologist,sign_in,", "127.0.0.8"], ["film", "127.0.0.9"]] {
        assert!(trail.lines().any(|line| parts.iter().all(|it| line.contains(it))), "{parts:?} in {trail}");
    }
    assert!(!trail.contains("192.0.2.7"), "{trail}");

    let token = node.run(&["token", "add", "ai"]).success().stdout;
    let program = browser.with_header(&format!("Authorization: Bearer {}", token.trim()));
    let origins = [format!("https://127.0.0.1:{console}"), format!("http://127.0.0.1:{default}")];
    let downloads = origins.map(|it| Download::start(&program, &format!("{it}/dicom-web/studies/{}", large.study)));
    node.run(&["token", "revoke", "ai"]).success();
    downloads.into_iter().for_each(Download::assert_cut_off);
    assert_eq!(nginx.last_spooled(), spooled);

    node.kill();
    assert_eq!(user.get(&format!("/dicom-web/studies?PatientID={PATIENT}")).status, 502);
    assert_eq!(phone.get(&format!("/film/?t={secret}")).status, 502);
    nginx.process.end();
    for (text, logs) in [(PATIENT, 0), (secret, 0), ("127.0.0.9 GET 502", 2)] {
        assert_eq!(files_with(&nginx.folder, text.as_bytes()).len(), logs, "{text}");
    }
}

#[test]
fn a_renewed_certificate_is_served_without_a_restart() {
    let scratch = Scratch::new();
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let folder = node.directory.clone();
    certificate(&folder, "old");
    certificate(&folder, "new");
    let copy = |from: &str, to: &str| std::fs::copy(folder.join(from), folder.join(to)).expect("copied");
    copy("old.pem", "served.pem");
    let files = "tls_certificate = 'served.pem'\ntls_key = 'old.key'";
    node.replace_section("http", &format!("listen = '127.0.0.1:{}'\n{files}", node.http));
    node.start();
    for (from, to, is_refused, served) in
        [("new.pem", "served.pem", true, "old.pem"), ("new.key", "old.key", false, "new.pem")]
    {
        copy(from, to);
        node.await_status("the reload", |it| warns(it, "cannot be reloaded") == is_refused);
        let mut client = Client::at(format!("https://127.0.0.1:{}", node.http));
        client.options = vec!["--cacert".into(), folder.join(served).display().to_string()];
        assert_eq!(client.get("/healthz").status, 200);
    }
}

fn sign_in_at_provider(node: &Node, user: &str) -> Client {
    let [_, location, cookie] =
        curl(&node.url("/api/v1/session/oidc"), &[], ["%header{location}", "%header{set-cookie}"]);
    let with = |cookie: &str| {
        Client::anonymous(node).with_header(&format!("Cookie: {}", cookie.split(';').next().expect("a cookie")))
    };
    let [state, nonce] =
        ["state=", "nonce="].map(|name| location.split(['?', '&']).find_map(|it| it.strip_prefix(name)).expect(name));
    let client = with(
        &with(&cookie).get(&format!("/api/v1/session/oidc/callback?state={state}&code={user}.{nonce}")).set_cookie,
    );
    assert_eq!(client.get("/api/v1/session").json()["session"]["user"]["name"], user);
    client
}

#[test]
fn a_session_lasts_only_while_the_identity_provider_confirms_it() {
    let (scratch, port) = (Scratch::new(), free_port());
    let mut command = Command::new(python_program());
    command.arg(tests_folder().join("py/identity_provider.py")).arg(port.to_string()).arg(scratch.path());
    let mut provider = Process::start("provider", scratch.path(), command);
    provider.wait_for_log("listening", WORK_DEADLINE);
    let mut node = Node::init(&scratch, ALLIANCE[A]);
    let (secret, redirect) = (scratch.file("secret", "secret"), node.url("/api/v1/session/oidc/callback"));
    let keys = format!(
        "issuer = 'http://127.0.0.1:{port}'\nclient_id = 'tessera'\nclient_secret_file = {secret:?}\n\
         redirect_url = '{redirect}'\nmapping = [{{ value = 'doctors', roles = ['radiologist'] }}]"
    );
    node.replace_section("oidc", &keys);
    node.replace_section("trust", "provider_check_s = 1\nprovider_grace_s = 15");
    node.start();
    let large = large_object(&scratch.path().join("large.dcm"), 1, FRAMES, PATIENT, "SITEA");
    node.send(&[&large]);
    let names = ["refresh", "userinfo", "refresh-down", "plain"];
    let users = names.map(|it| sign_in_at_provider(&node, it));
    let is_out = |user: &Client| user.get("/api/v1/session").json()["session"].is_null();
    let download = Download::start(&users[0], &node.url(&format!("/dicom-web/studies/{}", large.study)));
    scratch.file("refresh-down", "down");
    for (name, user) in names.iter().zip(&users).take(2) {
        let asked = || std::fs::read(scratch.path().join(format!("{name}.asked"))).ok().filter(|it| it.len() > 3);
        wait_until("several checks", WORK_DEADLINE, asked);
        assert!(!is_out(user), "{name}");
        scratch.file(name, "blocked");
        wait_until("the session to end", WORK_DEADLINE, || is_out(user).then_some(()));
    }
    download.assert_cut_off();
    node.await_status("the outage", |it| warns(it, "does not confirm sessions"));
    wait_until("all sessions to end", WORK_DEADLINE, || users.iter().all(is_out).then_some(()));
    let officer = Client::new_user(&node, "officer", &["--role", "privacy-officer"]);
    let trail = officer.post("/api/v1/audit/export", &json!({})).text;
    assert_eq!(["withdrew the user", "did not confirm"].map(|it| trail.matches(it).count()), [2, 2], "{trail}");
}
