//! Compiles missing programs while tests run under `record.sh`, and leaves their records for it to pack.

use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use crate::archive;

/// Returns the program for a request to `compile.rs`, or `None` if nothing is being recorded.
pub(crate) fn compile(archive: &str, key: &str, request: &str) -> Option<Vec<u8>> {
    let compiler = std::env::var_os("TROUPE_STORED_COMPILER")?;
    let records = PathBuf::from(std::env::var_os("TROUPE_STORED_RECORDS")?).join(archive);
    let mut process = Command::new(compiler)
        // The release must use its own runtime.
        .env_remove("TROUPE_RUNTIME_DIR")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("`record.sh` has built the compiler");
    let mut input = process.stdin.take().expect("the input is a pipe");
    input
        .write_all(request.as_bytes())
        .expect("the compiler reads all of its input");
    drop(input);
    let output = process.wait_with_output().expect("the compiler ends");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    // Tests that run at the same time can only write equal bytes to one file.
    std::fs::create_dir_all(&records)
        .and_then(|()| std::fs::write(records.join(key), archive::record(key, &output.stdout)))
        .expect("`record.sh` has created the directory");
    Some(output.stdout)
}
