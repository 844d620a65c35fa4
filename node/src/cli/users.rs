//! Arguments of the user and token commands.

use clap::{Args, Subcommand};

use super::Dir;

const ROLE: &str = "Role; repeat the option or separate several with commas: physician, radiologist, technologist, \
                    nurse, registrar (patient desk), quality-reviewer, administrator, security-officer, \
                    privacy-officer, researcher or regulator";
const TITLE: &str = "Professional title: trainee, resident, attending, associate-chief, chief or none";
const SITE: &str = "Site ID, on a node with several sites [default: the first]";

#[derive(Subcommand)]
pub enum User {
    /// Create an account. From the first one on, the console and DICOMweb require credentials.
    #[command(
        after_help = "Example:\n  tessera user add li.wei --role physician --title attending --password-stdin < password.txt"
    )]
    Add {
        #[command(flatten)]
        dir: Dir,
        /// User name: letters, digits and . _ - @
        name: String,
        #[arg(long = "role", required = true, value_delimiter = ',', value_name = "ROLE", help = ROLE)]
        roles: Vec<String>,
        #[arg(long, help = TITLE)]
        title: Option<String>,
        /// The name that the console shows.
        #[arg(long, value_name = "NAME")]
        display_name: Option<String>,
        #[arg(long, help = SITE)]
        site: Option<String>,
        /// Read the password from standard input. Otherwise a random one is printed.
        #[arg(long)]
        password_stdin: bool,
    },
    /// Change an account's roles, title, password or state.
    Set(UserSet),
    /// List the accounts.
    List {
        #[command(flatten)]
        dir: Dir,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args)]
#[command(group = clap::ArgGroup::new("change").required(true).multiple(true))]
pub struct UserSet {
    #[command(flatten)]
    pub dir: Dir,
    /// User name.
    pub name: String,
    /// Replace the roles; repeat the option or separate several with commas.
    #[arg(long = "role", value_delimiter = ',', value_name = "ROLE", group = "change")]
    pub roles: Vec<String>,
    #[arg(long, help = TITLE, group = "change")]
    pub title: Option<String>,
    /// The name that the console shows.
    #[arg(long, value_name = "NAME", group = "change")]
    pub display_name: Option<String>,
    /// Read a new password from standard input. This also unlocks the account and ends its sessions.
    #[arg(long, group = "change")]
    pub password_stdin: bool,
    /// Remove the authenticator, for a user who has lost the phone.
    #[arg(long, group = "change")]
    pub remove_totp: bool,
    /// End a lock-out after failed sign-ins.
    #[arg(long, group = "change")]
    pub unlock: bool,
    /// Refuse sign-in, and end the account's sessions.
    #[arg(long, group = "change", conflicts_with = "enable")]
    pub disable: bool,
    /// Allow sign-in again.
    #[arg(long, group = "change")]
    pub enable: bool,
}

#[derive(Subcommand)]
pub enum Token {
    /// Create a token and print it. It cannot be shown again.
    Add {
        #[command(flatten)]
        dir: Dir,
        /// The program's name: letters, digits and . _ - @
        name: String,
        /// Role; `service` may search and use DICOMweb. A token fetches from another hospital only for the
        /// clinician of an open encounter.
        #[arg(long = "role", default_value = "service", value_delimiter = ',', value_name = "ROLE")]
        roles: Vec<String>,
        #[arg(long, help = SITE)]
        site: Option<String>,
        /// Days until it expires.
        #[arg(long, default_value_t = 365)]
        days: u32,
        /// Let it open any patient in the name of any doctor of its site. Only for the HIS.
        #[arg(long)]
        launch: bool,
    },
    /// List the tokens.
    List {
        #[command(flatten)]
        dir: Dir,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Renew a token. Its secret stays the same.
    Renew {
        #[command(flatten)]
        dir: Dir,
        /// Its ID or name.
        token: String,
        /// Days from now until it expires (1 to 3660)
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3660))]
        days: u32,
    },
    /// Revoke a token.
    Revoke {
        #[command(flatten)]
        dir: Dir,
        /// Its ID or name.
        token: String,
    },
}
