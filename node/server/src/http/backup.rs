//! `/v1/cluster/backup`: streams a consistent backup of the cluster as one file.
//!
//! An error aborts the connection, so a partial file never looks complete. `?cut=N&from=BYTE` resumes a download, and
//! `DELETE` releases the backup after it.

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use cluster_raft::backup::Backup;
use serde::Deserialize;

use super::Context;
use super::request::Parameters;
use crate::door::DoorError;

/// `?cut=N&from=BYTE`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct GoOn {
    /// The `cut` of an interrupted backup, to resume it.
    cut: Option<u64>,
    /// The byte offset at which to resume.
    from: Option<u64>,
}

/// `POST /v1/cluster/backup`
pub(super) async fn make(
    State(context): State<Context>,
    Parameters(go_on): Parameters<GoOn>,
) -> Result<Response, DoorError> {
    let door = context.door()?;
    let backup = match (go_on.cut, go_on.from) {
        (None, None) => door.backup().await?,
        (Some(cut), Some(from)) => door.resume_backup(cut, from)?,
        _ => {
            let reason = "pass both `cut` and `from` to resume a backup, or neither to start one";
            return Err(DoorError::BadRequest(reason.to_owned()));
        }
    };
    tracing::info!(cut = backup.head().cut, ?go_on, "backup download started");
    let kind = [(header::CONTENT_TYPE, "application/octet-stream")];
    let body = Body::from_stream(futures::stream::try_unfold(backup, next));
    Ok((kind, body).into_response())
}

/// `?cut=N`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct Whole {
    /// The backup's `cut`.
    cut: u64,
}

/// `DELETE /v1/cluster/backup`
pub(super) async fn release(
    State(context): State<Context>,
    Parameters(whole): Parameters<Whole>,
) -> Result<Json<api::ReleasedBackup>, DoorError> {
    context.door()?.release_backup(whole.cut)?;
    Ok(Json(api::ReleasedBackup {
        released: whole.cut,
    }))
}

async fn next(mut backup: Backup) -> std::io::Result<Option<(bytes::Bytes, Backup)>> {
    match backup.read().await {
        Ok(bytes) => Ok(bytes.map(|bytes| (bytes, backup))),
        Err(error) => {
            tracing::error!(cut = backup.head().cut, %error, "backup download failed");
            Err(std::io::Error::other(error))
        }
    }
}
