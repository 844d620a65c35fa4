//! The two addresses that a browser visits during an OpenID Connect sign-in. Both answer with redirects.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Redirect, Response};
use openidconnect::url::form_urlencoded;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tessera_api::permission::Permission;
use tessera_base::accounts_marker;
use tessera_site::features::accounts::SignedIn;
use utoipa::IntoParams;

use super::{Backend, Result};
use crate::http::ClientAddress;
use crate::http::auth::AuthError;
use crate::http::problem::Problem;
use crate::oidc::{Login, Oidc, OidcError};

const CONSOLE: &str = "/console/#/";
const LOGGED_CHARS_MAX: usize = 500;

fn configured(backend: &Backend) -> Result<&Arc<Oidc>> {
    // Which external users were disabled is lost with the accounts.
    if backend.authenticator.has_lost_accounts() {
        return Err(AuthError::AccountsLost.into());
    }
    let missing = || Problem::new(StatusCode::NOT_FOUND, "oidc.not_configured", "this node has no [oidc] section");
    backend.oidc.as_ref().ok_or_else(missing)
}

fn parameters<T: DeserializeOwned>(uri: &Uri) -> Result<T> {
    let Query(parameters) = Query::try_from_uri(uri).map_err(|error| Problem::invalid("query", error))?;
    Ok(parameters)
}

/// Logs the cause, which the browser does not get, and returns the code.
fn logged(error: &OidcError) -> &'static str {
    let cause: String = error.to_string().chars().take(LOGGED_CHARS_MAX).collect();
    tracing::warn!(?cause, "an OpenID Connect sign-in failed");
    error.code()
}

/// Sends the browser to the console, which explains the error in the user's language.
fn failure(code: &str, route: &str) -> Response {
    let query =
        form_urlencoded::Serializer::new(String::new()).extend_pairs([("code", code), ("route", route)]).finish();
    Redirect::to(&format!("{CONSOLE}sign-in-failed?{query}")).into_response()
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StartParameters {
    /// The console's route to show afterwards.
    route: Option<String>,
    /// Ask the provider to check credentials even if it has a session.
    reauthenticate: Option<bool>,
}

/// Send the browser to the identity provider.
#[utoipa::path(get, path = "/session/oidc", extensions(("x-permission" = json!(Permission::Public))),
    params(StartParameters), responses((status = SEE_OTHER)))]
pub async fn begin_oidc(State(backend): State<Backend>, headers: HeaderMap, uri: Uri) -> Result<Response> {
    let (oidc, StartParameters { route, reauthenticate }) = (configured(&backend)?, parameters(&uri)?);
    // The tabs of a browser share one secret, so that a second sign-in does not cancel the first.
    let browser =
        backend.authenticator.login_secret(&headers).unwrap_or_else(|| hex::encode(rand::random::<[u8; 32]>()));
    let (route, cookie) = (route.unwrap_or_default(), backend.authenticator.login_cookie(&browser, &headers));
    Ok(match oidc.begin(&browser, &route, reauthenticate == Some(true)).await {
        Ok(url) => ([(header::SET_COOKIE, cookie)], Redirect::to(url.as_str())).into_response(),
        Err(error) => failure(logged(&error), &route),
    })
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct CallbackParameters {
    state: Option<String>,
    code: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

/// Receive the browser from the identity provider, set the session cookie, and go on to the console.
#[utoipa::path(get, path = "/session/oidc/callback", extensions(("x-permission" = json!(Permission::Public))),
    params(CallbackParameters), responses((status = SEE_OTHER)))]
pub async fn finish_oidc(
    State(backend): State<Backend>,
    Extension(ClientAddress(address)): Extension<ClientAddress>,
    headers: HeaderMap,
    uri: Uri,
) -> Result<Response> {
    let (oidc, answer) = (configured(&backend)?, parameters::<CallbackParameters>(&uri)?);
    let browser = backend.authenticator.login_secret(&headers).unwrap_or_default();
    let login = match oidc.take(&browser, answer.state.as_deref().unwrap_or_default()) {
        Ok(login) => login,
        Err(error) => return Ok(failure(logged(&error), "")),
    };
    let user = match answer {
        CallbackParameters { code: Some(code), error: None, .. } => oidc.finish(&login, code).await,
        CallbackParameters { error, error_description, .. } => {
            Err(OidcError::Denied(error.into_iter().chain(error_description).collect::<Vec<_>>().join(": ")))
        }
    };
    let (service, address) = (&backend.node.site.users.sign_in, address.to_string());
    let (user, standing) = match user {
        Ok(user) => user,
        Err(error) => {
            service.record_external_failure(error.code(), &address).await;
            return Ok(failure(logged(&error), &login.route));
        }
    };
    // A browser that disconnects must not stop an account's creation before its audit record.
    let node = backend.node.clone();
    let session = tokio::spawn(async move {
        let session = node.site.users.sign_in.sign_in_external(&user, &address).await;
        accounts_marker::update(&node.home, &node.site);
        session
    });
    Ok(match session.await.map_err(anyhow::Error::from)? {
        Ok(session) => {
            tokio::spawn(standing.watch(oidc.clone(), backend.node.clone(), session.clone()));
            enter(&backend, &headers, &session, &login).await
        }
        Err(error) => failure(error.code(), &login.route),
    })
}

async fn enter(backend: &Backend, headers: &HeaderMap, session: &SignedIn, login: &Login) -> Response {
    if let Some(replaced) = backend.authenticator.session(headers) {
        backend.node.site.users.sign_in.sign_out(&replaced).await;
    }
    let cookie = backend.authenticator.cookie(Some(&session.key), headers);
    ([(header::SET_COOKIE, cookie)], Redirect::to(&format!("{CONSOLE}{}", login.route))).into_response()
}
