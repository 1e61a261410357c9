//! Runs the store conformance suite on disk, with default and with tiny limits.

#![allow(clippy::unwrap_used)]

use cluster::store::conformance::Subject;
use cluster::store::{StateStore, StoreProvider};
use cluster_store::{DiskSettings, DiskStores};
use tempfile::TempDir;

struct Disk {
    directory: TempDir,
    settings: DiskSettings,
    stores: Option<DiskStores>,
}

fn open_stores(directory: &TempDir, settings: &DiskSettings) -> DiskStores {
    let stores = DiskStores::open(directory.path(), settings.clone()).unwrap();
    stores.use_value_files();
    stores
}

impl Disk {
    fn new(settings: DiskSettings) -> Self {
        let directory = TempDir::new().unwrap();
        let stores = Some(open_stores(&directory, &settings));
        Self {
            directory,
            settings,
            stores,
        }
    }
}

impl Subject for Disk {
    fn stores(&self) -> &dyn StoreProvider {
        self.stores.as_ref().unwrap()
    }

    /// Shuts down without a flush. `crash.rs` tests crashes of the whole process.
    fn crash(&mut self, open: Vec<Box<dyn StateStore>>, _seed: u64) {
        drop(open);
        self.stores = None;
        self.stores = Some(open_stores(&self.directory, &self.settings));
    }
}

fn seed() -> u64 {
    let given = std::env::var("TROUPE_TEST_SEED").ok();
    given.map_or(20_261, |seed| seed.parse().unwrap())
}

mod usual {
    use super::*;
    cluster::store_conformance!(|| Disk::new(DiskSettings::default()), seed);
}

mod tiny {
    use super::*;
    cluster::store_conformance!(|| Disk::new(DiskSettings::tiny()), || seed() + 1);
}
