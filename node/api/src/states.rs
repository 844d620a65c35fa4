//! Closed sets of values in answers.

/// Defines enums that are written in kebab case, or as a variant's `= "text"`. With `from`, each variant of that type
/// converts to the one of the same name, so a new one does not compile until the API has it. Variants after a `;` have
/// no such source.
macro_rules! states {
    ($(
        $(#[$attribute:meta])*
        $name:ident $(from $source:ty)? {
            $($(#[$about:meta])* $variant:ident $(= $text:tt)?),+ $(,)? $(; $($extra:tt)+)?
        }
    )+) => {$(
        states!(@enum [$(#[$attribute])*] $name $($(#[$about])* $variant $(= $text)?,)+ $($($extra)+)?);
        states!(@from [$($source)?] $name $($variant)+);
    )+};

    (@enum [$($attributes:tt)*] $name:ident $($(#[$about:meta])* $variant:ident $(= $text:tt)?),+ $(,)?) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
        #[derive(strum::Display, strum::IntoStaticStr)]
        $($attributes)*
        #[serde(rename_all = "kebab-case")]
        #[strum(serialize_all = "kebab-case")]
        pub enum $name {
            $($(#[$about])* $(#[serde(rename = $text)] #[strum(serialize = $text)])? $variant),+
        }
    };

    (@from [] $($rest:tt)*) => {};
    (@from [$source:ty] $name:ident $($variant:ident)+) => {
        impl From<$source> for $name {
            fn from(value: $source) -> Self {
                match value {
                    $(<$source>::$variant => Self::$variant),+
                }
            }
        }
    };
}
pub(crate) use states;
