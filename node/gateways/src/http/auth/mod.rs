//! Admits requests. Every route declares a [`Permission`], and its handler gets the node's data only through the
//! [`Visitor`] that the check leaves in the request. A route without a check therefore has nothing to show.

mod algorithms;
mod credentials;
mod deidentified;
mod error;
mod launch;
mod refusal;
mod work;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::MethodRouter;
use tessera_site::Caller;
use tessera_site::features::accounts::Work;

pub use credentials::{Authenticator, Identity, bearer_token};
pub use error::AuthError;
pub use launch::{LAUNCH_PERMISSIONS, launch_in, launch_of};
pub use tessera_api::permission::Permission;

use tessera_archive::access::Access;

use super::{Service, Shared};

/// An admitted request.
#[derive(Clone)]
pub struct Visitor {
    /// `None` on public routes, and on a node without accounts.
    pub identity: Option<Identity>,
    /// The identity in the role that has the route's permission.
    pub caller: Option<Caller>,
    pub access: Arc<Access>,
}

#[derive(Clone)]
pub struct Gate {
    service: Shared,
    /// `None` in tests of the handlers alone.
    authenticator: Option<Arc<Authenticator>>,
}

impl Gate {
    pub fn new(access: Arc<Access>, authenticator: Option<Arc<Authenticator>>) -> Self {
        Self { service: Arc::new(Service::new(access)), authenticator }
    }

    pub(super) fn service(&self) -> &Service {
        &self.service
    }

    /// The default site's present name.
    pub(super) fn site_name(&self) -> String {
        match self.authenticator.as_deref().map(|it| &it.site.base) {
            Some(base) => {
                let own = base.config.default_site();
                base.ledger.name_or(&own.id, &own.legal_name)
            }
            None => self.service.archive.config().default_site().legal_name.clone(),
        }
    }

    /// The authenticator, if this node asks for credentials.
    pub(super) fn enforcing(&self) -> Option<&Authenticator> {
        self.authenticator.as_deref().filter(|authenticator| authenticator.requires_credentials())
    }

    pub fn require<S: Clone + Send + Sync + 'static>(
        &self,
        permission: Permission,
        route: MethodRouter<S>,
    ) -> MethodRouter<S> {
        route.route_layer(from_fn_with_state((self.clone(), permission), admit))
    }

    /// Who may use a permission with these credentials; `None` if the node grants it to everybody. A launch is
    /// refused, because only [`Self::require`] confines it. So is an algorithm's token, and everybody in
    /// restricted mode.
    pub fn check(
        &self,
        permission: Permission,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<Option<(Identity, Caller)>, AuthError> {
        self.admit_work(None, Work::Other)?;
        self.check_credentials(permission, method, headers)
    }

    fn check_credentials(
        &self,
        permission: Permission,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<Option<(Identity, Caller)>, AuthError> {
        match self.authenticate(permission, false, method, headers)? {
            Some((Identity { launch: Some(_), .. }, _)) => Err(AuthError::Forbidden),
            Some((identity, _)) if algorithms::is_algorithm(self, &identity) => Err(AuthError::Forbidden),
            admitted => Ok(admitted),
        }
    }

    /// `is_step` is set for the routes with which a user finishes signing in.
    fn authenticate(
        &self,
        permission: Permission,
        is_step: bool,
        method: &Method,
        headers: &HeaderMap,
    ) -> Result<Option<(Identity, Caller)>, AuthError> {
        let Some(authenticator) = self.enforcing().filter(|_| permission != Permission::Public) else {
            return if permission.is_open_without_accounts() { Ok(None) } else { Err(AuthError::NoAccounts) };
        };
        let identity = authenticator.identify(method, headers)?;
        if !is_step {
            authenticator.require_steps(&identity)?;
        }
        let role = permission.role_at(&authenticator.site.users.accounts, &identity.principal);
        let caller = identity.principal.acting_as(role.ok_or(AuthError::Forbidden)?);
        Ok(Some((identity, caller)))
    }
}

async fn admit(
    State((gate, permission)): State<(Gate, Permission)>,
    mut request: Request,
    next: Next,
) -> Result<Response, AuthError> {
    let work = work::of(&request);
    gate.admit_work(None, work)?;
    let is_step = permission == Permission::OwnAccount
        && matches!(request.uri().path().split('/').nth(1), Some("session" | "account"));
    let admitted = gate.authenticate(permission, is_step, request.method(), request.headers());
    let oversteps = matches!(&admitted, Ok(Some((it, _))) if algorithms::oversteps(&gate, it, permission, &request));
    let lacks_images = permission == Permission::Images && matches!(admitted, Err(AuthError::Forbidden));
    let limited = if lacks_images { gate.admit_to_deidentified(&request) } else { None };
    let admitted = limited.map_or(admitted, |it| Ok(Some(it)));
    if oversteps || matches!(admitted, Err(AuthError::Forbidden)) {
        gate.record_forbidden_request(request).await;
        return Err(AuthError::Forbidden);
    }
    let (identity, caller) = admitted?.unzip();
    gate.admit_work(caller.as_ref(), work)?;
    gate.admit_case(caller.as_ref(), &request)?;
    let launch = identity.as_ref().and_then(|it| it.launch.clone());
    if let Some(launch) = &launch {
        request = gate.confine(launch, request).await?;
    }
    let claimed = || match refusal::stated(request.headers(), request.uri(), "user") {
        Some(user) => {
            Arc::new(Service { access: gate.service.access.for_claimed_user(&user), ..gate.service().clone() })
        }
        None => gate.service.clone(),
    };
    let mut service = caller.as_ref().map_or_else(claimed, |caller| gate.service.for_caller(caller));
    if let (Some(Identity { session: None, .. }), Some(authenticator)) = (&identity, &gate.authenticator) {
        let access = service.access.while_valid(authenticator.token_check(request.headers()));
        service = Arc::new(Service { access, ..gate.service().clone() });
    }
    if let (Some(Identity { session: Some(session), launch: None, .. }), Some(it)) = (&identity, &gate.authenticator) {
        let access = service.access.while_valid(it.site.users.sign_in.stream_check(session));
        service = Arc::new(Service { access, ..gate.service().clone() });
    }
    if let (Some(launch), Some(authenticator)) = (launch, gate.authenticator.clone()) {
        let headers = request.headers().clone();
        let access = service.access.while_valid(move || authenticator.launched(&launch.id, &headers).is_some());
        service = Arc::new(Service { access, ..gate.service().clone() });
    }
    if let Some((job, tasks)) = identity.as_ref().and_then(|it| algorithms::viewed_job(it, &request)) {
        service = Arc::new(Service { access: service.access.with_results(job, tasks), ..gate.service().clone() });
    }
    if lacks_images {
        service = Arc::new(Service { access: service.access.only_deidentified(), ..gate.service().clone() });
    }
    let is_change = caller.is_some() && !request.method().is_safe();
    request.extensions_mut().insert(Visitor { identity, caller, access: service.access.clone() });
    request.extensions_mut().insert(service);
    if !is_change {
        return Ok(next.run(request).await);
    }
    // A client that disconnects must not stop a change before its audit record.
    let response = tokio::spawn(next.run(request)).await;
    Ok(response.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response()))
}
