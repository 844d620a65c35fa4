//! Arguments of the device commands.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use tessera_api::devices::Service;

use super::{Dir, PATIENT};

#[derive(Subcommand)]
pub enum Ae {
    /// Register a device. It applies at once, also to open associations
    Add(Box<AeAdd>),
    /// List the devices, including the senders in the configuration file
    List {
        #[command(flatten)]
        dir: Dir,
        /// Print JSON instead of text
        #[arg(long)]
        json: bool,
    },
    /// Remove a device
    Remove(AeNamed),
    /// Test the connection to a device with C-ECHO
    Echo(AeNamed),
}

#[derive(Args)]
pub struct AeNamed {
    #[command(flatten)]
    pub dir: Dir,
    /// The device's AE title
    pub title: String,
}

#[derive(Args)]
#[command(after_help = "\
    A device is recognised by its AE title and its address together.\n\n\
    Examples:\n  \
    tessera ae add CT1 --address 10.0.0.12 --allow store,worklist\n  \
    tessera ae add PACS --address pacs.hospital.example:104 --allow store,find,move,get")]
pub struct AeAdd {
    #[command(flatten)]
    pub device: AeNamed,
    /// Host name or IP address. Without a port, the node cannot call the device
    #[arg(long, value_name = "HOST[:PORT]")]
    pub address: String,
    /// What the device may ask of the node, separated by commas. Being a destination needs none
    #[arg(long, value_delimiter = ',', value_name = "SERVICES")]
    pub allow: Vec<Service>,
    /// Site ID, on a node with several sites [default: the first]
    #[arg(long)]
    pub site: Option<String>,
    /// The character set that the device really uses, such as GB18030, where it declares none or a wrong one
    #[arg(long, value_name = "SET")]
    pub character_set: Option<String>,
    /// The device uses TLS
    #[arg(long)]
    pub tls: bool,
    /// PEM file of the authority that signs the device's certificate; implies --tls [default: the system's]
    #[arg(long, value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
    /// PEM file of the node's client certificate; implies --tls
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    pub tls_certificate: Option<PathBuf>,
    /// PEM file of that certificate's unencrypted key
    #[arg(long, value_name = "FILE", requires = "tls_certificate")]
    pub tls_key: Option<PathBuf>,
    /// Replace the device if its title is already registered
    #[arg(long)]
    pub replace: bool,
}

#[derive(Args)]
#[command(after_help = "\
    Another hospital's study is fetched if necessary, and sent under this hospital's patient ID with the\n\
    sharing mark GX. The send is recorded as an export; a later revocation cannot remove it from the device.\n\n\
    Example:\n  \
    tessera send 2.25.1234 --to PACS --id resident:11010519491231002X")]
pub struct SendStudy {
    #[command(flatten)]
    pub dir: Dir,
    /// Study Instance UID, as shown by `tessera history`
    pub study: String,
    /// The AE title of a registered device
    #[arg(long, value_name = "TITLE")]
    pub to: String,
    #[arg(long, value_name = "KIND:NUMBER", help = PATIENT)]
    pub id: Option<String>,
    /// Purpose of use: treatment, recognition or emergency
    #[arg(long, default_value = "treatment")]
    pub purpose: String,
    /// User on whose behalf the study is sent [default: your login name]
    #[arg(long)]
    pub user: Option<String>,
    /// Site to fetch from, if several hold the study
    #[arg(long, value_name = "SITE")]
    pub from: Option<String>,
    /// Print JSON instead of text
    #[arg(long)]
    pub json: bool,
}
