//! SeaweedFS as an S3 server on loopback, over HTTPS with a private certificate authority.

use std::path::PathBuf;
use std::process::Command;

use crate::node::Environment;
use crate::{Process, START_DEADLINE, Scratch, free_port, run, tests_folder, wait_until};

pub struct S3 {
    process: Option<Process>,
    folder: PathBuf,
    ports: [u16; 8],
    /// The variables that shift its clients' clock, if any do.
    client_clock: Environment,
}

impl S3 {
    /// Starts a server with the empty bucket `images`.
    #[track_caller]
    pub fn start(scratch: &Scratch) -> S3 {
        S3::start_for_clock(scratch, &Environment::new())
    }

    /// The same for clients whose clock these variables shift. Its certificate is valid by that clock. SeaweedFS reads
    /// the real clock and would refuse their signatures, so it then runs without authentication.
    #[track_caller]
    pub(crate) fn start_for_clock(scratch: &Scratch, clock: &Environment) -> S3 {
        let ports = [(); 8].map(|()| free_port());
        let mut s3 = S3 { process: None, folder: scratch.folder("s3"), ports, client_clock: clock.clone() };
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -keyout key.pem \
            -out ca.pem -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";
        let mut openssl = Command::new("openssl");
        openssl.args(request.split(' ')).current_dir(&s3.folder).envs(clock.iter().cloned());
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
        let is_anonymous = !self.client_clock.is_empty();
        if is_anonymous {
            command.args(["-s3.config=", "-s3.iam=false"]);
            // SeaweedFS would also take an identity from these variables.
            command.env_remove("AWS_ACCESS_KEY_ID").env_remove("AWS_SECRET_ACCESS_KEY");
        }
        self.process = Some(Process::start("s3", &self.folder, command));
        wait_until("the S3 server stores an object", START_DEADLINE, || {
            // Only an administrator's first upload creates the bucket. This request fails once it exists.
            if is_anonymous {
                self.put("images", "");
            }
            self.put("images/ready", "ready").then_some(())
        });
    }

    /// Returns whether the server accepted the request.
    fn put(&self, path: &str, content: &str) -> bool {
        let Ok(secret) = std::fs::read_to_string(self.secret_key_file()) else { return false };
        let mut curl = Command::new("curl");
        curl.envs(self.client_clock.iter().cloned());
        curl.args(["--fail", "--noproxy", "*", "--max-time", "10", "--aws-sigv4", "aws:amz:us-east-1:s3"]);
        curl.args(["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-X", "PUT", "--data", content]);
        curl.args(["--user", &format!("tester:{}", secret.trim()), "--cacert"]).arg(self.ca_file());
        curl.arg(format!("{}/{path}", self.endpoint()));
        run(curl).code == Some(0)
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
