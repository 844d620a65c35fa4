//! The catalogue of a site's archive.
