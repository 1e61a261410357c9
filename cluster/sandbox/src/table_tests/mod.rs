//! Tests the tables of actors on a real shard.

mod rules;
mod simulation;

use cluster::command::{Activate, Command, Hop, Offer, Route};
use cluster::{ProgramId, query};
use vm::migration::{AcceptedRisks, Plan};
use vm::tables::Rows;
use vm::{BuildLimits, Data, Intent, Limits, Program, QueryContext, QueryReader, Source, Worker};

use crate::{Address, InjectedMessage, Namespace, NoServices, Sandbox, Settings};

const PRELUDE: &str = r#"import { actor, deleteSelf, sleep, table, until } from "troupe";"#;

fn compile(script: &str) -> Program {
    let source = Source::new("shop.js", [PRELUDE, script].concat());
    compiler::compile(&source, &BuildLimits::default())
        .unwrap()
        .program
}

fn id(program: &Program) -> ProgramId {
    ProgramId(program.hash().0)
}

/// A shard with the instance `Shop/1`.
struct Shop {
    sandbox: Sandbox<NoServices>,
    address: Address,
    programs: Vec<std::sync::Arc<Program>>,
}

impl Shop {
    fn new(program: &std::sync::Arc<Program>) -> Shop {
        let mut sandbox = Sandbox::empty(Settings::default(), NoServices).unwrap();
        sandbox.validate_state = true;
        sandbox.deploy(program, &["Shop"]).unwrap();
        Shop {
            sandbox,
            address: Address::parse(Namespace::default(), "Shop/1").unwrap(),
            programs: vec![program.clone()],
        }
    }

    fn message(method: &str, arguments: &str) -> Data {
        let json = format!(r#"{{ "type": "{method}", "args": [{arguments}] }}"#);
        Data::from_plain_json(&json, &Limits::default()).unwrap()
    }

    fn call(&mut self, method: &str, arguments: &str) {
        let message = InjectedMessage {
            to: self.address.clone(),
            from: None,
            body: Shop::message(method, arguments),
            intent: Intent::CLIENT_CALL,
        };
        self.sandbox.inject(message).unwrap();
    }

    fn view(&self) -> query::InstanceView {
        query::instance(self.sandbox.state(), &self.address)
            .unwrap()
            .unwrap()
    }

    fn run(&self) -> (std::sync::Arc<Program>, Worker) {
        let view = self.view();
        let program = self
            .programs
            .iter()
            .find(|it| id(it) == view.program)
            .unwrap();
        (
            program.clone(),
            query::run(program, &view).unwrap().unwrap(),
        )
    }

    fn get(&self, getter: &str) -> Result<String, String> {
        let (program, run) = self.run();
        read(&program, &run, getter, &self.sandbox.shard.rows())
    }

    /// Activates a program with a route from the actor's present one. The actor moves before its next method.
    fn deploy(&mut self, program: &std::sync::Arc<Program>, back: bool) {
        let (old, _) = self.run();
        self.programs.push(program.clone());
        self.sandbox.deploy(program, &[]).unwrap();
        let accepted = AcceptedRisks {
            back,
            ..AcceptedRisks::default()
        };
        let hop = Hop {
            from: id(&old),
            to: id(program),
            is_back: back,
            converts: true,
            plan: Plan::new(&old, program, "Shop", accepted)
                .unwrap()
                .encode()
                .into(),
        };
        let offer = Offer {
            name: self.address.without_key(),
            route: Route {
                to: id(program),
                hops: vec![hop],
            },
            precedes_activation: true,
        };
        let activate = Activate {
            namespace: Namespace::default(),
            version: self.sandbox.index + 1,
            names: [("Shop".to_owned(), id(program))].into_iter().collect(),
            removed: Vec::new(),
        };
        self.sandbox
            .apply_entry(vec![Command::Offer(offer), Command::Activate(activate)])
            .unwrap();
    }

    fn wait(&mut self, duration_ms: u64) {
        self.sandbox
            .advance(self.sandbox.clock_ms + duration_ms)
            .unwrap();
    }

    /// Returns the number of keys that belong to tables.
    fn table_keys(&self) -> usize {
        self.sandbox
            .state()
            .scan(b"{", Some(b"~"), usize::MAX)
            .unwrap()
            .len()
    }
}

fn read(program: &Program, run: &Worker, getter: &str, rows: &dyn Rows) -> Result<String, String> {
    let context = QueryContext {
        reader: QueryReader::Client,
        now_ms: 0,
        limits: &Limits::default(),
        semantics: vm::semantics::LATEST,
        rows,
    };
    let value = run.query(program, (getter, &[]), &context, &mut 0).unwrap();
    value
        .map(|it| it.to_json())
        .map_err(|error| error.to_string())
}
