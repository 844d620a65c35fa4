//! The accounts and tokens of the caller's site.

use axum::Json;
use axum::http::StatusCode;
use tessera_api::users::{ApiToken, NewApiToken, NewUser, User, UserChange};

use super::Result;
use super::context::{Body, Context, PathText, blocking};
use super::paging::{Page, PageParameters, Paging};

/// List the accounts.
#[utoipa::path(get, path = "/users", params(PageParameters), responses((status = OK, body = Page<User>)))]
pub async fn list_users(context: Context, paging: Paging) -> Result<Json<Page<User>>> {
    blocking(move || context.operations.users()).await.map(|users| Json(paging.page(users, false)))
}

/// Create an account.
#[utoipa::path(post, path = "/users", request_body = NewUser, responses((status = OK, body = User)))]
pub async fn add_user(context: Context, Body(user): Body<NewUser>) -> Result<Json<User>> {
    Ok(Json(context.operations.add_user(user).await?))
}

/// Change an account.
#[utoipa::path(patch, path = "/users/{name}", params(("name" = String, Path)), request_body = UserChange,
    responses((status = OK, body = User)))]
pub async fn change_user(
    context: Context,
    PathText(name): PathText,
    Body(change): Body<UserChange>,
) -> Result<Json<User>> {
    Ok(Json(context.operations.change_user(&name, change).await?))
}

/// List the tokens.
#[utoipa::path(get, path = "/tokens", params(PageParameters), responses((status = OK, body = Page<ApiToken>)))]
pub async fn list_tokens(context: Context, paging: Paging) -> Result<Json<Page<ApiToken>>> {
    blocking(move || context.operations.tokens()).await.map(|tokens| Json(paging.page(tokens, false)))
}

/// Create a token for a program. Only this answer has its secret.
#[utoipa::path(post, path = "/tokens", request_body = NewApiToken, responses((status = OK, body = ApiToken)))]
pub async fn create_token(context: Context, Body(token): Body<NewApiToken>) -> Result<Json<ApiToken>> {
    Ok(Json(context.operations.create_token(token).await?))
}

/// Revoke a token.
#[utoipa::path(delete, path = "/tokens/{id}", params(("id" = String, Path)), responses((status = NO_CONTENT)))]
pub async fn revoke_token(context: Context, PathText(id): PathText) -> Result<StatusCode> {
    context.operations.revoke_token(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}
