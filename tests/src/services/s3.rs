//! SeaweedFS as an S3-compatible server for one test, with one bucket and one pair of keys.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::json;
use tempfile::TempDir;

use super::binary::seaweedfs;
use super::process::{Process, free_port};
use crate::wait::{TIMEOUT, try_until};

const ACCESS_KEY: &str = "test-access-key";
const SECRET_KEY: &str = "test-secret-key";

/// A `weed server` process, which is killed on drop.
#[derive(Debug)]
pub struct S3Server {
    process: Process,
    port: u16,
    _directory: TempDir,
}

impl S3Server {
    /// The name of the bucket.
    pub const BUCKET: &str = "backups";

    /// Starts a server and creates the bucket.
    #[must_use]
    pub fn start() -> Self {
        let binary = seaweedfs();
        let directory = tempfile::tempdir().unwrap();
        let credentials = json!([{ "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY }]);
        let identity = json!({ "name": "test", "credentials": credentials, "actions": ["Admin", "Read", "List", "Write"] });
        let config = json!({ "identities": [identity] }).to_string();
        std::fs::write(directory.path().join("s3.json"), config).unwrap();
        let mut command = Command::new(&binary);
        command.current_dir(directory.path()).args(
            "server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=256 \
             -volume.max=100 -volume.minFreeSpace=0 -filer -filer.localSocket=filer.sock -s3 -s3.config=s3.json \
             -s3.localSocket=s3.sock -s3.port.iceberg=0"
                .split_whitespace(),
        );
        let [master, _, _, s3] = ["master", "volume", "filer", "s3"].map(|part| {
            let (http, grpc) = (free_port(), free_port());
            command.args([
                format!("-{part}.port={http}"),
                format!("-{part}.port.grpc={grpc}"),
            ]);
            (http, grpc)
        });
        let process = Process::start(&mut command, &directory.path().join("log"));
        let is_listening = || std::net::TcpStream::connect(("127.0.0.1", s3.0)).ok();
        let created = try_until(TIMEOUT, || {
            is_listening().filter(|_| create_bucket(&binary, master))
        });
        assert!(
            created.is_some(),
            "SeaweedFS did not start:\n{}",
            process.last_output()
        );
        Self {
            process,
            port: s3.0,
            _directory: directory,
        }
    }

    /// Returns `http://127.0.0.1:PORT`.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// Returns the environment variables with which Troupe reaches the server.
    pub fn variables(&self) -> Vec<(String, String)> {
        let url = self.url();
        let variables = [
            ("AWS_ENDPOINT_URL", &*url),
            ("AWS_ACCESS_KEY_ID", ACCESS_KEY),
            ("AWS_SECRET_ACCESS_KEY", SECRET_KEY),
        ];
        variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into()
    }

    /// Kills the server, to simulate an outage.
    pub fn kill(&mut self) {
        self.process.kill();
    }
}

fn create_bucket(binary: &Path, (http, grpc): (u16, u16)) -> bool {
    let mut shell = Command::new(binary);
    shell.args(["shell", &format!("-master=127.0.0.1:{http}.{grpc}")]);
    let mut shell = shell
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    writeln!(
        shell.stdin.take().unwrap(),
        "s3.bucket.create -name {}",
        S3Server::BUCKET
    )
    .unwrap();
    String::from_utf8_lossy(&shell.wait_with_output().unwrap().stdout).contains("created bucket")
}
