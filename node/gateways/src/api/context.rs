//! What handlers extract from a request. Every rejection is a [`Problem`].

use std::time::Duration;

use axum::Json;
use axum::body::{HttpBody, to_bytes};
use axum::extract::rejection::PathRejection;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use serde::de::DeserializeOwned;
use tessera_api::operation;
use tessera_api::progress::Reporter;
use tessera_api::quality::FILE_BODY_BYTES_MAX;
use tessera_base::internal::spawn_blocking;
use tessera_services::Context;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{Backend, Result};
use crate::http::auth::{AuthError, Visitor};
use crate::http::problem::Problem;

const FILE_BODY_TIMEOUT: Duration = Duration::from_secs(120);

impl FromRequestParts<Backend> for Context {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, backend: &Backend) -> Result<Self> {
        let Visitor { identity, caller, access } = parts.extensions.remove().ok_or(AuthError::Forbidden)?;
        let node = backend.node.clone();
        let claimed = parts.headers.get("tessera-user").map(|name| String::from_utf8_lossy(name.as_bytes()));
        let operations = match &caller {
            Some(caller) => node.operations.for_caller(caller),
            None => node.operations.for_user(claimed.unwrap_or_default().trim(), Reporter::silent()),
        };
        let session = identity.and_then(|identity| identity.session);
        Ok(Self { caller: operations.caller(), node, operations, access, session })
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

/// A JSON body that holds a file.
pub struct FileBody {
    pub body: operation::Json,
    pub permit: SemaphorePermit<'static>,
}

impl FileBody {
    pub async fn receive(request: Request) -> Result<Self> {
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
        let (permit, bytes) = tokio::time::timeout(FILE_BODY_TIMEOUT, receiving).await.map_err(timed_out)??;
        let Json(body) = Json::from_bytes(&bytes).map_err(|it| invalid(it.status(), &it.body_text()))?;
        Ok(Self { body, permit })
    }
}

pub fn invalid_path(rejection: PathRejection) -> Problem {
    Problem::new(rejection.status(), "request.invalid_path", rejection.body_text())
}

/// Runs work that reads the disk.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> tessera_api::Result<T> + Send + 'static) -> Result<T> {
    Ok(spawn_blocking(work).await.map_err(anyhow::Error::from)??)
}
