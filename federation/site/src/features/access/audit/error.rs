//! Why the lookup log cannot be written or verified.

use strum::{IntoStaticStr, VariantNames};

use crate::{SiteError, message};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "lookup.", serialize_all = "snake_case")]
pub enum LookupError {
    #[error("{}", message!("lookup refused: cannot write it to the lookup log: {_0}"))]
    NotLogged(Box<SiteError>),
    #[error("{}", message!("the record of lookup {_0} is missing"))]
    RecordMissing(u64),
    #[error("{}", message!("the record of lookup {_0} was altered"))]
    RecordAltered(u64),
    #[error("the newest lookup record was altered")]
    HeadAltered,
}
