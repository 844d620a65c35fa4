//! The vocabulary of consultations. The order of variants is part of the wire and disk formats.

use serde::{Deserialize, Serialize};
use strum::{Display, EnumString, IntoStaticStr, VariantArray, VariantNames};

macro_rules! terms {
    ($($(#[$about:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident,)* })*) => {$(
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[derive(Display, EnumString, IntoStaticStr, VariantArray, VariantNames)]
        #[strum(serialize_all = "kebab-case", ascii_case_insensitive)]
        pub enum $name { $($(#[$doc])* $variant,)* }
    )*};
}

terms! {
    /// In the order of their claim on capacity.
    Service {
        Emergency,
        PublicWelfare,
        Hosted,
        Difficult,
        Special,
    }

    /// The most urgent first.
    Urgency {
        Emergency,
        Urgent,
        Routine,
    }

    /// A physician's professional title, the lowest first.
    Title {
        Trainee,
        Resident,
        Attending,
        AssociateChief,
        Chief,
    }

    /// A hospital's place on the referral ladder, the lowest first.
    HospitalLevel {
        Township,
        County,
        City,
        Province,
    }

    /// What an assignment asks of its expert.
    Duty {
        /// Write the report, and sign it if qualified.
        Write,
        /// Audit and sign a preliminary report.
        Audit,
        /// Give a panel member's opinion.
        Advise,
    }
}
