//! Tests that a deploy asks about a possible rename, whatever its manifest and its options.

use serde_json::json;
use tests::cluster::{Cluster, Options};

fn actor(name: &str, options: &str) -> String {
    format!(
        "import {{ actor }} from 'troupe';
export const {name} = actor(class {{ cents = 0; add(cents: number): number {{ return this.cents += cents; }} }}, {options});"
    )
}

fn tree(name: &str, options: &str) -> String {
    format!(
        "export const {name} = act(() => withState(() => 0, cents => whileLoop(() => waitFor(m => m.type === 'add', add =>
    sequence(() => [modifyState(cents, computeState([add], m => n => n + m.args[0])), reply(add, cents)])))),
    {{ daemon: true, key: m => m.owner, ...{options} }});"
    )
}

#[test]
fn a_renamed_actor_without_a_manifest_does_not_start_empty() {
    assert_keeps_its_state(actor);
}

#[test]
fn a_renamed_tree_does_not_start_empty() {
    assert_keeps_its_state(tree);
}

fn assert_keeps_its_state(script: fn(&str, &str) -> String) {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let files = |name, options| json!([{ "name": "bank.ts", "source": script(name, options) }]);
    let add = |name: &str| {
        let path = format!("/v1/workers/{name}/instances/ann/messages?wait=reply");
        node.post(&path, &json!({ "type": "add", "args": [5] }))
    };
    node.post("/v1/programs", &json!({ "files": files("Account", "{}") }))
        .expect(200);
    add("Account").expect(200);
    for migrate in [json!(null), json!({}), json!({ "restart": true })] {
        let request = json!({ "files": files("Wallet", "{}"), "migrate": migrate });
        let refused = node.post("/v1/programs", &request);
        let refused = refused.expect_problem(409, "E-deploy-undecided");
        assert!(refused.text.contains("formerNames"), "{}", refused.text);
    }
    let renamed = files("Wallet", "{ formerNames: ['Account'] }");
    node.post("/v1/programs", &json!({ "files": renamed }))
        .expect(200);
    assert_eq!(add("Wallet").expect(200).body, json!(10));
}
