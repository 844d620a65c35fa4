//! What handlers extract from a request. Every rejection is a [`Problem`].

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::body::{HttpBody, to_bytes};
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use serde::de::DeserializeOwned;
use tessera_api::quality::FILE_BODY_BYTES_MAX;
use tessera_archive::access::Access;
use tessera_services::Node;
use tessera_services::operations::Operations;
use tessera_site::features::accounts::SignedIn;
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::{Caller, Site};
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{Backend, Result};
use crate::http::auth::{AuthError, Visitor};
use crate::http::problem::Problem;

const FILE_BODY_TIMEOUT: Duration = Duration::from_secs(120);

/// The node, as an admitted request may use it.
pub struct Context {
    pub node: Arc<Node>,
    pub portal: Arc<crate::portal::Desk>,
    pub operations: Arc<Operations>,
    pub access: Arc<Access>,
    /// On a node without accounts, the user that the `Tessera-User` header names.
    pub caller: Caller,
    session: Option<SignedIn>,
}

impl FromRequestParts<Backend> for Context {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, backend: &Backend) -> Result<Self> {
        let Visitor { identity, caller, access } = parts.extensions.remove().ok_or(AuthError::Forbidden)?;
        let node = backend.node.clone();
        let operations = caller.as_ref().map_or_else(|| node.operations.clone(), |it| node.operations.for_caller(it));
        let claimed = parts.headers.get("tessera-user").map(|name| String::from_utf8_lossy(name.as_bytes()));
        let caller = operations.caller(claimed.unwrap_or_default().trim());
        Ok(Self {
            node,
            portal: backend.portal.clone(),
            operations,
            access,
            caller,
            session: identity.and_then(|identity| identity.session),
        })
    }
}

impl Context {
    pub fn site(&self) -> &Site {
        &self.node.site
    }

    pub fn session(&self) -> Result<&SignedIn> {
        Ok(self.session.as_ref().ok_or(AuthError::Required)?)
    }

    /// The context of the clinician of a patient's encounter, if a program names one.
    pub async fn acting_in(self, encounter: Option<&str>, patient: &str) -> Result<Self> {
        let Some(encounter) = encounter else { return Ok(self) };
        let patient = self.operations.patient(patient);
        let caller = self.site().access.encounters.act_for(&self.caller, encounter, &patient).await?;
        let (operations, access) = (self.operations.for_caller(&caller), self.access.for_caller(&caller));
        Ok(Self { operations, access, caller, ..self })
    }

    /// Refuses a function whose data is not separated by site, if the node has several.
    pub fn require_single_site(&self) -> Result<()> {
        let message = "this node serves several sites, so only its operator can do this, on the command line";
        match self.site().base.config.sites.len() {
            1 => Ok(()),
            _ => Err(Problem::new(StatusCode::FORBIDDEN, "auth.shared_node", message)),
        }
    }

    /// Records a read of patient data before it is answered.
    pub async fn record(&self, action: Action, about: Concerning, detail: impl Into<String>) -> Result<()> {
        Ok(self.site().users.audit.record_access(&self.caller, action, about, detail.into()).await?)
    }
}

/// A JSON body.
pub struct Body<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, state: &S) -> Result<Self> {
        match Json::from_request(request, state).await {
            Ok(Json(body)) => Ok(Self(body)),
            Err(rejection) => Err(Problem::new(rejection.status(), "request.invalid_body", rejection.body_text())),
        }
    }
}

/// A JSON body that holds a file. Its route must be among the server's upload paths.
pub struct FileBody<T> {
    pub body: T,
    _permit: SemaphorePermit<'static>,
}

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for FileBody<T> {
    type Rejection = Problem;

    async fn from_request(request: Request, _: &S) -> Result<Self> {
        static UPLOADS: Semaphore = Semaphore::const_new(4);
        let invalid = |status, message: &str| Problem::new(status, "request.invalid_body", message);
        let too_large = || invalid(StatusCode::PAYLOAD_TOO_LARGE, "the request exceeds 24 MiB or was interrupted");
        if !request.headers().get(header::CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"application/json"))
        {
            return Err(invalid(StatusCode::UNSUPPORTED_MEDIA_TYPE, "the Content-Type must be application/json"));
        }
        if request.body().size_hint().lower() > FILE_BODY_BYTES_MAX as u64 {
            return Err(too_large());
        }
        let receiving = async {
            let permit = UPLOADS.acquire().await.map_err(anyhow::Error::from)?;
            Result::Ok((permit, to_bytes(request.into_body(), FILE_BODY_BYTES_MAX).await.map_err(|_| too_large())?))
        };
        let timed_out = |_| invalid(StatusCode::REQUEST_TIMEOUT, "timed out reading the request");
        let (_permit, bytes) = tokio::time::timeout(FILE_BODY_TIMEOUT, receiving).await.map_err(timed_out)??;
        let Json(body) = Json::from_bytes(&bytes).map_err(|it| invalid(it.status(), &it.body_text()))?;
        Ok(Self { body, _permit })
    }
}

/// The one parameter in a route's path.
pub struct PathText(pub String);

impl<S: Send + Sync> FromRequestParts<S> for PathText {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self> {
        match axum::extract::Path::from_request_parts(parts, state).await {
            Ok(axum::extract::Path(text)) => Ok(Self(text)),
            Err(rejection) => Err(Problem::new(rejection.status(), "request.invalid_path", rejection.body_text())),
        }
    }
}

/// Runs work that reads the disk.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> anyhow::Result<T> + Send + 'static) -> Result<T> {
    Ok(tokio::task::spawn_blocking(work).await.map_err(anyhow::Error::from)??)
}
