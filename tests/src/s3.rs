//! SeaweedFS as an S3 server on loopback, over HTTPS with a private certificate authority.

use std::path::PathBuf;
use std::process::Command;

use crate::{Process, START_DEADLINE, Scratch, free_port, run, tests_folder, wait_until};

pub struct S3 {
    process: Option<Process>,
    folder: PathBuf,
    ports: [u16; 8],
}

impl S3 {
    /// Starts a server with the empty bucket `images`.
    #[track_caller]
    pub fn start(scratch: &Scratch) -> S3 {
        let mut s3 = S3 { process: None, folder: scratch.folder("s3"), ports: [(); 8].map(|()| free_port()) };
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -keyout key.pem \
            -out ca.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        let mut openssl = Command::new("openssl");
        openssl.args(request.split(' ')).current_dir(&s3.folder);
        run(openssl).success();
        s3.resume();
        s3
    }

    /// Kills it. What it has acknowledged stays.
    pub fn stop(&mut self) {
        self.process = None;
    }

    /// Starts it on the same ports and data.
    #[track_caller]
    pub fn resume(&mut self) {
        self.stop();
        let mut command = Command::new(tests_folder().join("s3-server.sh"));
        command.arg(&self.folder).args(self.ports.map(|port| port.to_string()));
        command.args(["-s3.key.file=key.pem", "-s3.cert.file=ca.pem"]);
        self.process = Some(Process::start("s3", &self.folder, command));
        // An administrator's first upload creates the bucket.
        wait_until("the S3 server stores an object", START_DEADLINE, || {
            let secret = std::fs::read_to_string(self.secret_key_file()).ok()?;
            let mut curl = Command::new("curl");
            curl.args(["--fail", "--noproxy", "*", "--max-time", "10", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
            curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", "PUT", "--data", "ready"]);
            curl.args(["--user", &format!("tester:{}", secret.trim()), "--cacert"]).arg(self.ca_file());
            curl.arg(format!("{}/images/ready", self.endpoint()));
            (run(curl).code == Some(0)).then_some(())
        });
    }

    pub fn endpoint(&self) -> String {
        format!("https://127.0.0.1:{}", self.ports[0])
    }

    pub fn ca_file(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    pub fn secret_key_file(&self) -> PathBuf {
        self.folder.join("secret")
    }

    /// An `[[off_site]]` section to append to a configuration. Each name has its own folder in the bucket.
    pub fn section(&self, name: &str) -> String {
        let (endpoint, secret, ca) = (self.endpoint(), self.secret_key_file(), self.ca_file());
        format!(
            "\n[[off_site]]\nname = '{name}'\nendpoint = '{endpoint}'\nbucket = 'images'\nprefix = '{name}'\n\
             access_key_id = 'tester'\nsecret_key_file = {secret:?}\nca_file = {ca:?}\ninterval_ms = 200\n"
        )
    }
}

impl Drop for S3 {
    /// SeaweedFS has no option for the place of these sockets.
    fn drop(&mut self) {
        self.stop();
        for (service, ports) in ["s3", "master", "volume", "filer"].iter().zip(self.ports.chunks(2)) {
            drop(std::fs::remove_file(format!("/tmp/seaweedfs-{service}-grpc-{}.sock", ports[1])));
        }
    }
}
