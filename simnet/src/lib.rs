//! The shipped code of a whole federation on one thread, with simulated time, network and disks.
//!
//! Nodes run Raft, certification, following and the site services as they are shipped, while power fails, links break,
//! processes freeze and clocks go wrong. Afterwards everything must have happened once, in one order, certified,
//! everywhere. A seed replays exactly: the same seed gives the same hash over all events.
//!
//! - A run: [`world`], from a [`plan`] or a [`scenario`]; [`campaign`] runs many, and [`shrink`] reduces a failing one
//! - Operators' procedures under faults: [`drill`]
//! - The machine: [`runtime`], [`disk`], [`clock`], [`network`], [`gossip`], assembled by [`node`]
//! - The process: [`driver`] carries out the sans-IO protocols, with [`serving`], [`fetching`] and [`transport`] for
//!   images; the private module `services` runs `tessera_site` on it
//! - The inputs: [`founding`], [`people`], [`images`], [`lying`], [`flooding`], [`rotation`]
//! - The checks: [`oracle`], [`truth`], [`linear`], and the [`mutation`]s that they must detect
//! - The lookup budget under a large hospital's load, without faults: [`busy_day`]
//! - The output: [`journal`], [`pace`], [`timeline`], [`page`]
//! - The load generator, which replaces the site services in capacity runs ([`world::run_capacity`]): [`origin`],
//!   [`matter`], [`hospital`], [`keys`]

pub mod busy_day;
pub mod campaign;
pub mod clock;
pub mod commons;
pub mod daytime;
pub mod disk;
pub mod drill;
pub mod driver;
pub mod fetching;
pub mod flooding;
pub mod founding;
pub mod gossip;
pub mod hospital;
pub mod images;
pub mod journal;
pub mod keys;
pub mod linear;
pub mod lying;
pub mod matter;
pub mod mutation;
pub mod network;
pub mod next;
pub mod node;
pub mod oracle;
pub mod origin;
pub mod pace;
pub mod page;
pub mod people;
pub mod plan;
pub mod rotation;
pub mod runtime;
pub mod scenario;
pub mod script;
mod services;
pub mod serving;
pub mod shrink;
pub mod timeline;
pub mod tongues;
pub mod transport;
pub mod truth;
pub mod world;
