//! Admits researchers and privacy officers to the DICOMweb routes that can show a de-identified copy.

use axum::extract::{NestedPath, Request};
use axum::http::Method;
use tessera_site::Caller;
use tessera_site::features::deidentified::CopyKey;

use super::refusal::parameter;
use super::{Gate, Identity, Permission};

impl Gate {
    /// For a request that lacks the permission `images`. The caller must confine it to de-identified copies.
    pub(super) fn admit_to_deidentified(&self, request: &Request) -> Option<(Identity, Caller)> {
        let root = request.extensions().get::<NestedPath>()?.as_str();
        let rest = request.uri().path().strip_prefix("/studies").filter(|_| root == "/dicom-web")?;
        let (identity, caller) = [Permission::Research, Permission::CopyReview]
            .into_iter()
            .find_map(|it| self.check_credentials(it, request.method(), request.headers()).ok().flatten())?;
        let copies = &self.enforcing()?.site.exchange.copies;
        let is_copy = match rest.split('/').nth(1).map(str::to_owned).or_else(|| parameter(request.uri(), "priorsOf")) {
            Some(uids) => matches!(copies.get(&CopyKey::new(uids.split(',').next()?, &caller.site)), Ok(Some(_))),
            None => Permission::Research.role_of(&identity.principal).is_some(),
        };
        (is_copy && request.method() == Method::GET).then_some((identity, caller))
    }
}
