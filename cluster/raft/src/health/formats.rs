//! Enables the newer format of the state files once no member can be rolled back to a release that lacks it.

use std::sync::Arc;

use cluster::store::StoreProvider;

use crate::routing::Router;

pub(crate) async fn enable(router: Arc<Router>, stores: Arc<dyn StoreProvider>) {
    let mut states = router.states.clone();
    if states
        .wait_for(|state| state.semantics.separates_large_values())
        .await
        .is_ok()
    {
        stores.use_value_files();
    }
}
