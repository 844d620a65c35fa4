//! The schema of [`tessera_site::text::Message`].

/// A text with its code and parameters, for translation.
#[derive(utoipa::ToSchema)]
#[schema(as = Message)]
#[non_exhaustive]
pub struct MessageSchema {
    /// In English.
    pub text: String,
    /// An entry of the message catalogue.
    pub code: Option<String>,
    /// Without a code: the consecutive parts of the text, if any of them has a code.
    #[schema(no_recursion)]
    pub parameters: Vec<MessageSchema>,
}
