"""Prints the ratios of paired runs for all.sh: `paired.py RESULTS.json…`

Each file is from `troupe bench --compare BASELINE --save FILE`, where the baseline was measured just before.
"""

import collections
import json
import statistics
import sys
from pathlib import Path

pairs: dict[tuple[str, int], list[tuple[float, float]]] = collections.defaultdict(list)
for path in sys.argv[1:]:
    for row in json.loads(Path(path).read_text())["rows"]:
        pairs[row["work"], row["clients"]].append((row["per_second"], row["ratio"]["per_second"]))

print("| work | clients | ops/s | baseline ops/s | median ratio | lowest | highest | pairs |")
print("|" + " --- |" * 8)
for (work, clients), runs in pairs.items():
    rates, ratios = zip(*runs, strict=True)
    baseline = statistics.median(rate / ratio for rate, ratio in runs)
    cells = [f"{statistics.median(rates):,.0f}", f"{baseline:,.0f}"]
    cells += [f"{ratio:.2f}" for ratio in (statistics.median(ratios), min(ratios), max(ratios))]
    print(f"| {work} | {clients} | {' | '.join(cells)} | {len(runs)} |")
