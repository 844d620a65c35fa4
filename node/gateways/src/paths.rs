//! The paths that more than one gateway must know.

pub const CDS_ROOT: &str = "/cds-services";
pub const FHIR_ROOT: &str = "/fhir";
pub const SOAP_PATH: &str = "/soap";
/// Where a browser begins single sign-on.
pub const OIDC_START: &str = "/api/v1/session/oidc";
