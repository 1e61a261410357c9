"""Builds and lists the Rust tests, and assigns each to exactly one group. Every test runs in a process of its own.

A test is named DIRECTORY/TARGET PATH, as in `tests/end_to_end backup::an_interrupted_backup_resumes`.
"""

import json
import re
from enum import Enum, auto
from pathlib import Path

from .checks import Check
from .tools import cargo_executables, output_of, require


class Group(Enum):
    # These are no tests, but the processes that other tests start and crash.
    CHILD_PROCESS = auto()
    SLOW = auto()
    PARTITIONS = auto()
    FAILOVER = auto()
    # These measure time, or inject faults under load and require progress.
    SYSTEM_ALONE = auto()
    SYSTEM = auto()
    PLATFORM = auto()
    PROPERTIES = auto()
    IN_PROCESS = auto()


# The test targets that start processes or servers. A test of any other target needs no entry in this file.
SYSTEM_TARGETS = ("end_to_end", "groups", "nats", "spool_memory", "crash")

# A test belongs to the first group with a pattern that occurs in its name.
PATTERNS = {
    Group.CHILD_PROCESS: ["store/crash child_"],
    Group.SLOW: [
        "seeded_bugs_in_nodes_are_caught",
        "the_kept_demo_has_failing_orders_and_stops_cleanly",
        "workflow_orders_are_charged_once_across_failovers_and_a_migration",
        "bench::adds_are_measured_beside",
        "bench::bus_outages_and_partitions_are_measured",
        "bench::curves_have_a_row_for_each_size",
        "bench::nodes_of_a_cluster_are_killed_paused_and_drained",
        "bench::overload_reports_sent_and_completed_requests",
        "bench::reading_past_states_is_measured",
        "bench::running_workers_take_a_new_program_beside_adds",
        "bench::starts_restarts_and_idle_nodes_are_figures",
        "bench::the_requests_of_the_console_are_measured",
        "bench::work_of_every_kind_runs_at_a_rate_and_is_read_back",
        "a_destroyed_cluster_is_restored_from_its_scheduled_backup",
        "uploads_and_downloads_take_the_same_memory",
        "a_cluster_survives_the_loss_of_its_largest_zone",
        "membership::a_node_joins_and_takes_shards",
        "bench::a_signal_stops_the_benchmark_nodes",
        "bench::results_are_saved_and_compared",
        "operating::rebalance::leadership_is_transferred_and_rebalanced",
        "operating::jobs::a_batch_survives_the_loss_of_each_node",
        "partitions::direct_connections_that_are_cut",
        "backup::an_interrupted_backup_resumes",
        "a_generated_client_deploys_sends_and_reads",
        "membership::a_node_is_drained_stopped_and_removed_under_load",
        "migration::queued_runs_start_when_a_migration_removes_the_limit",
        "bus::a_request_is_retried_until_the_service_acknowledges_it",
        "the_same_seed_twice_gives_the_same_trace",
        "zones::all_nodes_are_replaced_in_turn",
        "backups_are_encrypted_and_piped_and_failures_name_their_cause",
        "both_halves_are_recovered_from_a_node_that_missed_the_split",
        "the_last_copy_of_a_group_is_kept",
        "node_overrules_quickjs",
        "an_outdated_survivor_names_the_node_to_recover_from",
        "migration_under_load_loses_nothing_of_an_actor",
        "a_deploy_leaves_many_actors_to_move_before_their_next_method",
        "telemetry::node::the_nodes_own_work_is_traced",
        "a_reader_that_falls_behind_retention_gets_an_error_instead_of_a_gap",
        "a_slow_installation_does_not_repeat_the_transfer",
        "limits::large_sources_are_compiled_or_rejected",
        "tracing_changes_no_result",
        "resume::turns_can_be_suspended_at_any_instruction",
        "snapshots::storing_between_turns_changes_nothing",
        "snapshots::a_trap_leaves_the_worker_as_it_was",
        # CI runs `a_class_in_its_file` and `mutated_programs`, which are similar.
        "tree_forms::a_workflow_in_its_file_does_not_change_the_result_of_a_tree",
        "snapshots::damaged_programs_are_rejected_or_run",
        # CI runs similar tests with workflows and actors.
        "/cluster_simulation one_seed",
        "bench::command_trees_are_measured",
        "every_acknowledged_add_survives_faults_and_is_applied_once_by_a_tree",
        "payments::stored::edition_2_pays_as_intended",
        "migrations::stored::no_async_worker_moves_wrongly",
        # These test the oracles and generators of other tests.
        "simulation::runs_apply_every_kind_of_command",
        "simulation::seeded_bugs_are_caught",
        "simulation::the_ledger_shows",
        "the_checks_find_the_faults_of_semantics_3",
        "the_checks_find_unsafe_migrations_that_were_accepted",
    ],
    Group.PARTITIONS: ["/end_to_end partitions::", "namespaces/unit tests::error_includes"],
    Group.FAILOVER: ["/end_to_end failover::"],
    Group.SYSTEM_ALONE: [
        "/end_to_end bench::",
        "every_acknowledged_add_survives_faults_and_is_applied_once",
        "readers_that_do_not_read_cost_little_and_miss_nothing",
        "migration_under_load_loses_nothing",
        "a_suspended_leader_serves_no_stale_reads",
    ],
    Group.SYSTEM: [*(f"/{target} " for target in SYSTEM_TARGETS), "tests/unit services::", "tests/unit nats_client::"],
    Group.PLATFORM: ["tests/suites differential::", "tests/suites packages::", "tests/suites types::"],
    Group.PROPERTIES: [
        "compiler/language limits::large_",
        "compiler/unit fuzz::",
        "compiler/unit tests::resume::",
        "language::snapshots::",
        # The generated trees and stored programs.
        "tests/suites side_effects::",
        "payments::stored::edition_",
        "payments::recorded::stored::",
        # These test the oracles of other tests.
        "::the_oracle_finds",
    ],
}

# The tests that try new seeds for TROUPE_TEST_SECONDS, or larger sizes if it is set.
RANDOMIZED = re.compile(
    r"/cluster_simulation seeds|/suites (simulation|side_effects|differential|migrations|payments)::"
    r"|stored_runs::|stored::formats::"
)


def group_of(name: str) -> Group:
    matching = (group for group, patterns in PATTERNS.items() if any(pattern in name for pattern in patterns))
    return next(matching, Group.IN_PROCESS)


def in_group(group: Group, tests: list[Check]) -> list[Check]:
    return [test for test in tests if group_of(test.name) is group]


def in_process_targets() -> list[str]:
    require("cargo")
    packages = json.loads(output_of("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]
    names = {target["name"] for package in packages for target in package["targets"] if target["kind"] == ["test"]}
    return sorted(names.difference(SYSTEM_TARGETS))


def build_tests(*targets: str, with_unit_tests: bool = False) -> list[Check]:
    selection = [f"--test={target}" for target in targets] + (["--lib", "--bins"] if with_unit_tests else [])
    tests = []
    for built in cargo_executables("test", "--workspace", "--no-run", *selection):
        if built["profile"]["test"]:
            directory = Path(built["manifest_path"]).parent
            target = built["target"]["name"] if built["target"]["kind"] == ["test"] else "unit"
            tests += tests_in(built["executable"], directory, f"{directory.name}/{target}")
    # The longest tests start first, so that no core is idle at the end.
    return sorted(tests, key=lambda test: (not RANDOMIZED.search(test.name), test.name))


def tests_in(executable: str, directory: Path, prefix: str) -> list[Check]:
    listing = output_of(executable, "--list", "--format=terse")
    return [
        Check(
            f"{prefix} {path}",
            [executable, "--exact", path, "--nocapture"],
            directory,
            {"CARGO_MANIFEST_DIR": str(directory)},
            proof=r"test result: ok\. 1 passed",
        )
        for path in re.findall(r"^(.+): test$", listing, re.MULTILINE)
    ]
