//! Why a request is not admitted.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use tessera_site::SiteError;

use crate::http::problem::Problem;

#[derive(Debug, thiserror::Error)]
pub enum AuthError {
    #[error("sign in at /console/, or send a token in the header `Authorization: Bearer TOKEN`")]
    Required,
    #[error("this node has no accounts yet; its operator creates one with `tessera user add`")]
    NoAccounts,
    #[error("{}", tessera_base::accounts_marker::ACCOUNTS_LOST)]
    AccountsLost,
    #[error("your roles do not allow this; ask an administrator")]
    Forbidden,
    #[error("the request lacks the session's X-CSRF-Token header; reload the page")]
    Csrf,
    #[error(transparent)]
    Site(#[from] SiteError),
    #[error("{}", tessera_site::message!("the token has expired ({_0}); an administrator renews it with `tessera token renew`"))]
    TokenExpired(String),
}

impl From<AuthError> for Problem {
    fn from(error: AuthError) -> Self {
        let (status, code) = match &error {
            AuthError::Required => (StatusCode::UNAUTHORIZED, "auth.required"),
            AuthError::NoAccounts => (StatusCode::UNAUTHORIZED, "auth.no_accounts"),
            AuthError::AccountsLost => (StatusCode::UNAUTHORIZED, "auth.accounts_lost"),
            AuthError::Forbidden => (StatusCode::FORBIDDEN, "auth.forbidden"),
            AuthError::Csrf => (StatusCode::FORBIDDEN, "auth.csrf"),
            AuthError::TokenExpired(_) => (StatusCode::UNAUTHORIZED, "account.invalid_token"),
            AuthError::Site(error) => return error.clone().into(),
        };
        Self::new(status, code, error.to_string())
    }
}

impl IntoResponse for AuthError {
    fn into_response(self) -> Response {
        Problem::from(self).into_response()
    }
}
