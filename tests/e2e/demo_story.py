"""Short runs of demo/regions: with healthy nodes, with nodes that break promises, and with slow nodes."""
import json
import os
import re
import shlex
import subprocess

from harness import TOP, World, case, expect

NEEDS = ["Local", "Writes in real time", "Resilient", "Consistent", "Expiry", "Any schema", "Simple"]


def run_demo(world: World, *flags: str, faults: str = "", status: int = 0) -> str:
    """Returns the output. `faults` are branches of a shell `case` over "NODE COMMAND", which may set $line.

    The seed partitions eu-west, and kills us-east-2.
    """
    node = world.log_dir / "demo/geolru-node"
    node.parent.mkdir()
    node.write_text(f"""#!/bin/bash
        exec {shlex.quote(str(world.binary.resolve()))} "$@" < <(while read -r line; do
          case "$3 $line" in {faults} esac
          printf '%s\\n' "$line"
        done)""")
    node.chmod(0o755)
    trace = world.log_dir / "trace.txt"
    trace.write_text("".join(f"key{i % 50} 100 600 {i * 10}\n" for i in range(600)))
    command = [TOP / "demo/regions", "--build", world.log_dir, "--trace", trace, "--seconds", "3",
               "--seed", "31", "--keep-logs", *flags]
    done = subprocess.run(command, env={**os.environ, "TMPDIR": str(world.log_dir)}, capture_output=True,
                          text=True, check=False)
    expect(done.returncode == status and re.fullmatch("Logs and dumps: .*\n", done.stderr),
           f"status {done.returncode}: {done.stderr}{done.stdout[-2000:]}")
    return done.stdout


def closing_lines(output: str) -> dict[str, str]:
    lines = {line[:21].strip(): line[21:] for line in output.splitlines()[-7:]}
    expect(list(lines) == NEEDS, f"it does not end with the seven needs:\n{output}")
    return lines


@case("demo story: it fits one screen, and ends with the seven lines of the README")
def one_screen(world: World) -> None:
    def without_numbers(text: str) -> str:
        return re.sub(r"\d[\d,.]*", "0", text)

    output = run_demo(world)
    expect(sum(len(line) // 101 + 1 for line in output.splitlines()) <= 24, f"it is too long:\n{output}")
    readme = without_numbers((TOP / "README.md").read_text("utf-8"))
    for text in closing_lines(output).values():
        expect(text.startswith("Not measured") or without_numbers(text) in readme, f"README.md lacks: {text}")


@case("demo story: no write or round trip is faster than the distance, and one node dies")
def distances(world: World) -> None:
    facts = json.loads(run_demo(world, "--json", "--kill"))
    arrival_us = {row["to"]: row.get("p50_us") for row in facts["latency"] if row["from"] == "eu-west"}
    expect(facts["round_trip_ms"], "no round trip was measured")
    for region, ms in (("us-east", 80), ("ap-northeast", 210)):
        expect(facts["round_trip_ms"].get(region, ms) >= ms, f"round trips: {facts['round_trip_ms']}")
        expect(not arrival_us.get(region) or arrival_us[region] >= ms * 500, f"writes: {arrival_us}")
    expect(facts["compared"]["nodes"] == 5 and facts["one_region"]["keys"], "a part of the story is missing")


@case("demo story: each broken promise is named in its line, and the status is 1")
def broken_promises(world: World) -> None:
    output = run_demo(world, status=1, faults="""
        *'"set", "user:42"'*) line='set user:42 Bob';;
        *'"set", "JSON"'*) line='set JSON {}';;
        *'"set", "erased"'*) line='set erased other';;
        *'set expiring'*) line='set expiring never';;
        *'set conflict later') line='get conflict';;
        *'set heal/us-east-1'*) line='get nothing';;""")
    expect(all(text.startswith("BROKEN") for text in closing_lines(output).values()), output)


@case("demo story: nodes that freeze break no promise, and --details adds the tables")
def slow_machine(world: World) -> None:
    output = run_demo(world, "--details", faults="""
        'eu-west-1 ["get", "expiring"]') sleep 2.5;;
        'us-east-1 unwatch') kill -STOP $$; sleep 21; kill -CONT $$;;""")
    closing_lines(output)
    expect("KiB sent on each link" in output, output)
