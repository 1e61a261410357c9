//! Downloads a backup from a node as one stream, which continues at the same byte after a broken connection.

use std::io::{self, Cursor, Read};
use std::sync::Arc;
use std::time::Duration;

use api::{ClusterView, Problem};
use cluster_raft::backup::format::Reader;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use server::object_storage::{Recipients, Tee};

use crate::client::Client;

pub(super) const ROUTE: &str = "/cluster/backup";

/// Counts the attempts to resume a download that have made no progress, and waits before each.
#[derive(Default)]
pub(super) struct Resumptions {
    offset: u64,
    count: u32,
}

impl Resumptions {
    const MAX: u32 = 5;
    const FIRST_DELAY: Duration = Duration::from_millis(250);

    /// Waits before a download resumes at `offset`. Returns false if it must be abandoned instead.
    pub(super) fn wait(&mut self, offset: u64, why: &anyhow::Error) -> bool {
        if offset > self.offset {
            *self = Resumptions { offset, count: 0 };
        }
        if self.count == Self::MAX {
            return false;
        }
        eprintln!("note: the download was interrupted ({why}); resuming");
        std::thread::sleep(Self::FIRST_DELAY * 2_u32.pow(self.count));
        self.count += 1;
        true
    }
}

/// Starts a backup and returns the body of the response.
pub(super) fn start(
    client: &Client,
    recipients: &Recipients,
) -> anyhow::Result<impl Read + Send + use<>> {
    if !recipients.is_undecided() {
        // Nodes of earlier releases reject the parameter.
        let is_bad_request = |problem: &Problem| problem.status == 400;
        return match client.download(&format!("{ROUTE}?credentials=true")) {
            Err(error) if error.downcast_ref().is_some_and(is_bad_request) => {
                client.download(ROUTE)
            }
            started => started,
        };
    }
    let cluster = client.get::<ClusterView>("/cluster")?;
    let body = client.download(ROUTE)?;
    if cluster.holds_credentials {
        eprintln!(
            "warning: this backup has the cluster's credentials in plain text; pass --recipient with a public key from \
             `age-keygen`, or with `none` if you protect the file yourself"
        );
    }
    Ok(body)
}

/// Starts a backup and returns its bytes.
pub(super) fn open(
    client: &Arc<Client>,
    recipients: &Recipients,
) -> anyhow::Result<impl Read + Send + use<>> {
    let (mut from, mut start) = (start(client, recipients)?, Vec::<u8>::new());
    let tee = Tee {
        from: &mut from,
        to: &mut start,
        failed_write: None,
    };
    let head = Reader::new(tee)?.header()?;
    let rest = Remainder {
        client: Arc::clone(client),
        cut: head.cut,
        offset: start.len() as u64,
        from: Box::new(from),
        resumptions: Resumptions::default(),
    };
    let style =
        ProgressStyle::with_template("{spinner} {bytes} read").expect("the template is valid");
    let progress = ProgressBar::no_length()
        .with_style(style)
        .with_finish(ProgressFinish::AndClear);
    Ok(progress.wrap_read(Cursor::new(start).chain(rest)))
}

/// The bytes of a backup after its header.
struct Remainder {
    client: Arc<Client>,
    cut: u64,
    offset: u64,
    from: Box<dyn Read + Send>,
    resumptions: Resumptions,
}

impl Remainder {
    fn reconnect(&mut self, mut why: anyhow::Error) -> io::Result<()> {
        let path = format!("{ROUTE}?cut={}&from={}", self.cut, self.offset);
        while !why.is::<Problem>() && self.resumptions.wait(self.offset, &why) {
            match self.client.download(&path) {
                Ok(from) => {
                    self.from = Box::new(from);
                    return Ok(());
                }
                Err(error) => why = error,
            }
        }
        Err(io::Error::other(why))
    }
}

impl Read for Remainder {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            match self.from.read(buffer) {
                Ok(count) => {
                    self.offset += count as u64;
                    return Ok(count);
                }
                Err(error) => self.reconnect(error.into())?,
            }
        }
    }
}
