//! Sends authenticated requests to a cloud. It follows no redirect and no URL in an answer, so the token stays there.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{ACCEPT, AUTHORIZATION, HeaderValue};
use hyper::{Request, Response, StatusCode};
use tessera_base::config::CloudConfig;
use tessera_base::http_client::HttpClient;
use tessera_site::features::harvest::PacsError;
use tessera_site::message;
use tokio::time::timeout;

const TOKEN_BYTES_MAX: u64 = 64 << 10;

pub struct Endpoint {
    name: String,
    /// Without a final slash.
    base: String,
    token_file: Option<PathBuf>,
    http: HttpClient,
}

fn authorization(file: &Path) -> Option<HeaderValue> {
    let mut bytes = Vec::new();
    File::open(file).ok()?.take(TOKEN_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let text = tessera_table::decode_text(&bytes).ok()?;
    let token = Some(text.trim()).filter(|it| !it.is_empty())?;
    let scheme = if token.contains(' ') { "" } else { "Bearer " };
    let mut value = HeaderValue::from_str(&format!("{scheme}{token}")).ok()?;
    value.set_sensitive(true);
    Some(value)
}

impl Endpoint {
    pub fn new(config: &CloudConfig, home: &Path) -> Result<Self, PacsError> {
        let base = config.base_url().map(|it| it.as_str().trim_end_matches('/').to_owned()).unwrap_or_default();
        let identity = config.tls_certificate.as_deref().zip(config.tls_key.as_deref());
        let http = HttpClient::persistent(
            base.starts_with("https:"),
            home,
            config.ca_file.as_deref(),
            "cloud.ca_file",
            identity,
        );
        let http = http.map_err(|error| PacsError::Failed(format!("{error:#}")))?;
        Ok(Self {
            name: config.name.clone(),
            base,
            token_file: config.token_file.as_ref().map(|it| home.join(it)),
            http,
        })
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Fails for a status that concerns every request, and returns any other.
    pub async fn get(
        &self,
        target: &str,
        accept: &str,
        silence_max: Duration,
    ) -> Result<Response<Incoming>, PacsError> {
        let request = self.request(target, accept)?;
        let response = timeout(silence_max, self.http.send(request)).await.map_err(|_| self.silent())?;
        let response = response.map_err(|error| PacsError::Unavailable(self.broken(&format!("{error:#}"))))?;
        match response.status().as_u16() {
            401 => {
                let why = message!("{} rejects this node's token or certificate; renew it", self.name);
                Err(PacsError::Unavailable(why.carried()))
            }
            408 | 429 | 502..=504 => Err(PacsError::Unavailable(self.refusal(response.status()))),
            _ => Ok(response),
        }
    }

    fn request(&self, target: &str, accept: &str) -> Result<Request<Vec<u8>>, PacsError> {
        let mut request = Request::get(format!("{}/{target}", self.base)).header(ACCEPT, accept);
        if let Some(file) = &self.token_file {
            let unreadable =
                || PacsError::Unavailable(message!("cannot read a token from {}", file.display()).carried());
            request = request.header(AUTHORIZATION, authorization(file).ok_or_else(unreadable)?);
        }
        request.body(Vec::new()).map_err(|error| PacsError::Failed(error.to_string()))
    }

    /// The next piece of a body, or `None` at its end.
    pub async fn read(&self, body: &mut Incoming, silence_max: Duration) -> Result<Option<Bytes>, PacsError> {
        let frame = timeout(silence_max, body.frame()).await.map_err(|_| self.silent())?.transpose();
        let frame = frame.map_err(|error| PacsError::Interrupted(self.broken(&error.to_string())))?;
        Ok(frame.map(|it| it.into_data().unwrap_or_default()))
    }

    pub fn refusal(&self, status: StatusCode) -> String {
        message!("{} answered with HTTP status {}; check its URL and its log", self.name, status.as_u16()).carried()
    }

    fn broken(&self, cause: &str) -> String {
        message!("the connection to the cloud {} failed: {cause}", self.name).carried()
    }

    fn silent(&self) -> PacsError {
        PacsError::Unavailable(message!("the cloud {} does not answer", self.name).carried())
    }
}
