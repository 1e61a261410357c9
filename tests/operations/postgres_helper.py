#!/usr/bin/env python3
"""Tests the SDKs' transaction helpers with each supported library on a PostgreSQL server. Needs no node.

Exit code: 0 if it passed, 1 if not, 3 if a tool is not available.
"""

from postgres_testbed import PYTHON, SOURCES, Postgres, compiled
from testbed import Testbed, main, run


def test(testbed: Testbed) -> None:
    database = Postgres(testbed, "--fsync=off")
    database.sql((SOURCES / "schema.sql").read_text())
    run(PYTHON, SOURCES / "test_helper.py", env=database.variables)
    print("the Python tests passed")
    print(run("node", "--test-reporter=spec", compiled(testbed, "helper.test.mts"), env=database.variables))
    database.stop()


if __name__ == "__main__":
    main(test)
