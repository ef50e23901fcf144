"""Lays out what demo/regions found, for a terminal."""
import needs
from network import ROUND_TRIP_MS


def table(title, header, rows):
    """Lines: the first column to the left, all others to the right."""
    rows = [header, *rows]
    widths = [max(len(row[i]) for row in rows) for i in range(len(header))]
    lines = ["", title]
    for row in rows:
        cells = [row[0].ljust(widths[0]), *(cell.rjust(width) for cell, width in zip(row[1:], widths[1:]))]
        lines.append(("  " + "   ".join(cells)).rstrip())
    return lines


def percent(part, whole):
    return f"{100 * part / whole:.1f} %" if whole else "–"


def micros(values, name):
    value = values.get(name)
    return "–" if value is None else f"{value:.1f}" if value < 100 else f"{value:,.0f}"


def millis(values, name):
    return "–" if name not in values else f"{values[name] / 1000:.2f}"


def introduction(facts):
    trace, cut, killed = facts["trace"], facts["cut"], facts["killed"]
    events = [(0, f"The nodes begin to replay {trace['requests']:,} recorded requests, with time and TTLs"
                  f" sped up {trace['factor']:.0f} times."),
              (cut["at_s"], f"A network partition isolates {cut['region']}. Both sides keep reading and writing."),
              (cut["at_s"] + cut["lasted_s"], "The partition heals."),
              (killed["at_s"], f"The node {killed['node']} is killed with kill -9.")]
    return [f"geolru ran as six processes on this machine, two each in {', '.join(facts['regions'])}.",
            f"Proxies delayed the links between regions like real distances: {min(ROUND_TRIP_MS.values())} to"
            f" {max(ROUND_TRIP_MS.values())} ms for a round trip.",
            "", *(f"{at:4.0f} s  {text}" for at, text in sorted(events))]


def hits(facts):
    counted = ("operations", "hits", "hits_while_cut", "operations_while_cut", "hits_alone")
    regions = {name + (" *" if name == facts["cut"]["region"] else ""): row for name, row in facts["by_region"].items()}
    regions["all"] = {what: sum(row[what] for row in regions.values()) for what in counted}
    rows = [[name, f"{row['operations']:,}", percent(row["hits"], row["operations"]),
             percent(row["hits_while_cut"], row["operations_while_cut"]), percent(row["hits_alone"], row["operations"])]
            for name, row in regions.items()]
    trace = facts["trace"]
    return [*table(f"Answered from local memory (* was partitioned for {facts['cut']['lasted_s']:.1f} s)",
                   ["region", "operations", "hits", "in the partition", "each node alone"], rows),
            f"  Had each node a cache of its own alone, it would have answered the last column. One cache that saw every"
            f" request: {percent(trace['hits_of_one'], trace['requests'])}."]


def calls(facts):
    names = ("p50_us", "p99_us", "p999_us")
    rows = [[region, *(micros(row[call], name) for call in ("get", "set") for name in names)]
            for region, row in facts["by_region"].items()]
    return table("How long a call takes, in µs",
                 ["region", *(f"{call} {p}" for call in ("get", "set") for p in ("p50", "p99", "p99.9"))], rows)


def arrival(facts):
    cells = {(row["from"], row["to"]): f"{millis(row, 'p50_us')} / {millis(row, 'p99_us')}" for row in facts["latency"]}
    rows = [[a, *(cells.get((a, b), "–") for b in facts["regions"])] for a in facts["regions"]]
    return table("How long until a write can be read elsewhere, in ms, p50 / p99 (six busy nodes on one machine)",
                 ["from \\ to", *facts["regions"]], rows)


def links(facts):
    names = sorted(facts["node_names"])
    sent = {(row["from"], row["to"]): row["bytes"] for row in facts["links"]}
    rows = [[a, *("–" if a == b else f"{sent.get((a, b), 0) / 1024:,.0f}" for b in names)] for a in names]
    return [*table("KiB sent on each link", ["from \\ to", *names], rows),
            "  Each node sends its writes to one node of another region, which passes them on there."]


def verdict(facts):
    cut, compared = facts["cut"], facts["compared"]
    agreed = "too long" if cut["agreed_after_s"] is None else f"{cut['agreed_after_s'] * 1000:,.0f} ms"
    lines = ["", "Agreement",
             f"  after the heal     {agreed} until every node held all that was written during the partition"
             f" ({cut['region']} was {cut['behind_ms'] / 1000:.1f} s behind)",
             f"  keys compared      {compared['keys']:,} on {compared['nodes']} nodes; {compared['live']:,} live,"
             f" {compared['everywhere']:,} of them held by all; some are the demo's own",
             f"  disagreements      {len(compared['disagreements'])}"]
    counter = facts["counter"]
    lines.append(f"  one counter        {counter['inside']} increments in {cut['region']} and {counter['outside']}"
                 f" outside, during the partition; {counter['nodes']} nodes read {' or '.join(counter['sums'])}")
    killed = facts["killed"]
    lines.append(f"  after the kill     {killed['received']:,} writes of {killed['node']} had been received by others;"
                 f" {len(killed['lost'])} lost")
    lines += [f"  PROBLEM            {text}" for texts in facts["broken"].values() for text in texts[:10]]
    return lines


def one_region(facts):
    region = facts["one_region"]
    return ["", f"One region, one cache: {region['nodes']} other nodes, of one region,"
            f" with room for {region['entries']} entries each",
            f"  reads of one node  {region['in_region']:,} of {region['keys']:,} were answered in the region;"
            f" alone that node would have answered {region['alone']:,}"]


def simulator(_facts):
    return ["", "The simulator plays a partition too, and checks every invariant after each step:",
            "  tools/build build demo/geolru-sim && build/demo/geolru-sim story"]


def closing(facts):
    return ["", f"--seed {facts['seed']} repeats these faults, --details adds tables, and --page lets you play in a browser.",
            "This run showed the following. Latencies are medians.", "", *needs.lines(facts)]


def lay_out(facts, details):
    tables = (hits, calls, arrival, links, one_region, verdict, simulator) if details else ()
    return "\n".join(line for part in (introduction, *tables, closing) for line in part(facts))
