//! A client that `openapi-typescript` generates from `/openapi.json` compiles in strict mode and works against a node.

use std::process::Command;

use tests::cluster::{Cluster, Options, run};
use tests::services::typescript;

use crate::scripts::COUNTER;

const CLIENT: &str = include_str!("generated_client/client.mts");

#[test]
fn a_generated_client_deploys_sends_and_reads() {
    let tsc = typescript();
    // `tests/services/typescript.sh` installs the generator beside `typescript/bin/tsc`.
    let tsc = tsc.canonicalize().unwrap();
    let packages = tsc.ancestors().nth(3).unwrap();
    let cluster = Cluster::single(&Options::default());
    let project = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(project.path().join(name), text).unwrap();
    std::os::unix::fs::symlink(packages, project.path().join("node_modules")).unwrap();
    write(
        "openapi.json",
        &cluster.any().http().get("/openapi.json").expect(200).text,
    );
    let settings = serde_json::json!({ "url": cluster.any().url(), "source": COUNTER.1 });
    write(
        "settings.mts",
        &format!("export const {{ url, source }} = {settings};"),
    );
    write("client.mts", CLIENT);
    let node = |arguments: &str| {
        let mut command = Command::new("node");
        run(command
            .args(arguments.split(' '))
            .current_dir(project.path()))
        .expect_code(0)
    };
    node("node_modules/openapi-typescript/bin/cli.js openapi.json -o api.d.mts");
    node(
        "node_modules/typescript/bin/tsc --strict --module nodenext --target es2022 --skipDefaultLibCheck client.mts",
    );
    let expected = "deployed Counter\nsent waiting\nduplicate true\nstate 5\nhistory start,message\nE-unknown-instance\nshards 16\n";
    assert_eq!(node("client.mjs").stdout, expected);
}
