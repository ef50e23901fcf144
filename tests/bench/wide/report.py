"""Prints the results as Markdown tables, the worst first."""
import dataclasses
import statistics


@dataclasses.dataclass(frozen=True)
class Result:
    interface: str
    role: str
    shape: str
    call: str
    our_time: float
    peer_time: float | None
    ratio: float | None


def print_table(title, columns, lines):
    print(f"\n## {title}\n")
    for cells in (columns, ["---"] * len(columns), *lines):
        print(f"| {' | '.join(cells)} |")


def print_results(title, results):
    def cells(each):
        comparison = ("", "") if each.ratio is None else (f"{each.peer_time:,.0f}", f"{each.ratio:.3g}")
        return each.interface, each.role, each.shape, each.call, f"{each.our_time:,.0f}", *comparison

    print_table(title, ("interface", "role", "shape", "call", "ns", "peer's ns", "ratio"),
                map(cells, results))


def print_report(results):
    worst_first = sorted((each for each in results if each.ratio is not None), key=lambda each: -each.ratio)
    print_results("The ten worst ratios", worst_first[:10])

    summaries = []
    for interface, role in dict.fromkeys((each.interface, each.role) for each in results):
        if group := [each for each in worst_first if (each.interface, each.role) == (interface, role)]:
            mean, worst = statistics.geometric_mean(each.ratio for each in group), group[0]
            summaries.append((interface, role, f"{mean:.3g}", f"{worst.ratio:.3g}",
                              f"{worst.call}, {worst.shape}"))
    print_table("Each interface and role",
                ("interface", "role", "geometric mean", "worst ratio", "worst row"), summaries)
    print_results(f"All {len(results)} rows", results)
