#!/usr/bin/env python3
"""Draws throughput over nodes as an SVG image, from the file that `troupe bench scale --save` writes.

The image has its own background, which follows the reader's light or dark theme.
"""

from __future__ import annotations

import argparse
import html
import json
import math
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

WIDTH, HEIGHT = 720, 420
LEFT, RIGHT, TOP, BOTTOM = 72, 40, 92, 52
RATE, QUOTA = ": highest rate", "CPU quota of each node"
STYLE = """
svg { --page: #ffffff; --ink: #1f2328; --faint: #d0d7de; --first: #0969da; --second: #bc4c00; }
@media (prefers-color-scheme: dark) {
  svg { --page: #0d1117; --ink: #e6edf3; --faint: #30363d; --first: #58a6ff; --second: #f0883e; }
}
text { font: 13px system-ui, sans-serif; fill: currentColor; }
.page { fill: var(--page, #ffffff); }
.ink { color: var(--ink, #1f2328); }
.title { font-size: 16px; font-weight: 600; }
.grid { stroke: var(--faint, #d0d7de); }
.series { stroke: currentColor; stroke-width: 2; }
.series text { stroke: none; }
.series-0 { color: var(--first, #0969da); }
.series-1 { color: var(--second, #bc4c00); }
.series-1 .curve { stroke-dasharray: 6 4; }
"""

Figure = Mapping[str, Any]


class Axes:
    """Maps nodes and rates to positions. The rate axis starts at zero."""

    def __init__(self, figures: Sequence[Figure]) -> None:
        self.sizes = sorted({int(figure["nodes"]) for figure in figures})
        highest = max(float(figure["high"]) for figure in figures) * 1.08
        power = 10 ** math.floor(math.log10(highest / 6))
        step = next(factor * power for factor in (1, 2, 5, 10) if highest / (factor * power) <= 6)
        self.rates: list[float] = [step * number for number in range(math.ceil(highest / step) + 1)]

    def x(self, nodes: int) -> float:
        first, last = self.sizes[0] - 0.5, self.sizes[-1] + 0.5
        return round(LEFT + (nodes - first) / (last - first) * (WIDTH - LEFT - RIGHT), 1)

    def y(self, rate: float) -> float:
        return round(HEIGHT - BOTTOM - rate / self.rates[-1] * (HEIGHT - TOP - BOTTOM), 1)

    def draw(self) -> Iterator[str]:
        for rate in self.rates:
            yield f'<path class="grid" d="M{LEFT} {self.y(rate)}H{WIDTH - RIGHT}"/>'
            yield text(LEFT - 8, self.y(rate) + 4, f"{rate:,.0f}", "end")
        for nodes in self.sizes:
            yield text(self.x(nodes), HEIGHT - BOTTOM + 20, str(nodes))
        yield text((LEFT + WIDTH - RIGHT) / 2, HEIGHT - 12, "Nodes")


def text(x: float, y: float, content: str, anchor: str = "middle", style: str = "label") -> str:
    return f'<text class="{style}" x="{x:g}" y="{y:g}" text-anchor="{anchor}">{html.escape(content)}</text>'


def draw_series(number: int, name: str, figures: Sequence[Figure], axes: Axes) -> Iterator[str]:
    own = sorted((figure for figure in figures if figure["what"] == name + RATE), key=lambda figure: figure["nodes"])
    points = " ".join(f"{axes.x(figure['nodes'])},{axes.y(figure['value'])}" for figure in own)
    yield f'<g class="series series-{number}">'
    yield f'<path class="curve" d="M{LEFT + 240 * number} {TOP - 20}h28"/>'
    yield text(LEFT + 240 * number + 36, TOP - 16, name.capitalize(), "start")
    yield f'<polyline class="curve" points="{points}" fill="none"/>'
    for figure in own:
        x, low, high = axes.x(figure["nodes"]), axes.y(figure["low"]), axes.y(figure["high"])
        yield f'<path d="M{x} {low}V{high}M{x - 4:g} {low}h8M{x - 4:g} {high}h8" stroke-width="1"/>'
        yield f'<circle cx="{x}" cy="{axes.y(figure["value"])}" r="3" fill="currentColor"/>'
        # Only the highest point of a size has its label above it, so that labels do not overlap.
        peers = [one for one in figures if one["nodes"] == figure["nodes"]]
        is_top = figure is max(peers, key=lambda one: one["value"])
        yield text(x, high - 8 if is_top else low + 18, f"{figure['value']:,.0f}")
    yield "</g>"


def plot(report: Mapping[str, Any]) -> str:
    figures = [figure for figure in report["figures"] if figure["what"].endswith(RATE)]
    if not figures:
        raise ValueError("it has no results of that benchmark")
    quota = next(figure["value"] for figure in report["figures"] if figure["what"] == QUOTA)
    axes, title = Axes(figures), "Durable adds per second"
    subtitle = f"{quota:g} cores for each node; median, lowest and highest of {figures[0]['runs']} rounds"
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" viewBox="0 0 {WIDTH} {HEIGHT}" role="img">',
        f"<title>{title}, by the number of nodes</title>",
        f"<style>{STYLE}</style>",
        f'<rect class="page" width="{WIDTH}" height="{HEIGHT}" rx="6"/>',
        '<g class="ink">',
        text(LEFT, 28, title, "start", "title"),
        text(LEFT, 48, subtitle, "start"),
        *axes.draw(),
        "</g>",
    ]
    for number, name in enumerate(dict.fromkeys(figure["what"].removesuffix(RATE) for figure in figures)):
        lines += draw_series(number, name, figures, axes)
    return "\n".join([*lines, "</svg>", ""])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("results", type=Path, help="the saved results")
    parser.add_argument("image", type=Path, help="the SVG file to write")
    options = parser.parse_args()
    try:
        options.image.write_text(plot(json.loads(options.results.read_text())), encoding="utf-8")
    except OSError as error:
        parser.error(str(error))
    except (ValueError, KeyError, TypeError) as error:
        parser.error(f"{options.results} is not from `troupe bench scale --save`: {error}")


if __name__ == "__main__":
    main()
