//! Resource limits of test files. Workers under test have the VM's normal limits.

/// The heap limit of a test file's engine.
pub(super) const MEMORY_BYTES: usize = 512 << 20;

/// The stack limit of a test file's engine. Deeper recursion fails the test.
pub(super) const STACK_BYTES: usize = 4 << 20;

/// The stack size of a test thread, which runs both the engine and the workers' turns.
pub(super) const THREAD_STACK_BYTES: usize = 64 << 20;

/// The maximum directory depth when searching for tests or scripts.
pub(super) const DIRECTORY_DEPTH: usize = 32;

/// The maximum number of output lines per test. Further lines are only counted.
pub(super) const OUTPUT_LINES: usize = 1_000;
