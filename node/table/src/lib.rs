//! Reads CSV and Excel exports as rows of text.
