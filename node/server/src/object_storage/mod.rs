//! Backups in S3-compatible object storage: their names, encryption, upload and download.

mod bucket;
mod client;
mod consent;
mod contents;
mod encryption;
mod location;
mod multipart;
mod parts;
mod policy;
mod transfer;

pub use bucket::Bucket;
pub use contents::{Contents, Tee};
pub use encryption::{Encrypter, Recipients, decrypted};
pub use location::{BackupName, Location};
pub use multipart::PartsTooSmall;
pub use policy::{Policy, Schedule};

#[cfg(test)]
mod tests;
