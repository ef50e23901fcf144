"""Warm restarts of real processes: kills, and a second process on the directory."""
import subprocess
import time

from harness import case, eventually, expect, holds, lacks


@case("snapshot: a node returns warm without a key that was erased meanwhile, and empty after a crash")
def returns_warm(world):
    flags = ["--snapshot-dir", world.log_dir / "warm"]
    peer = world.node("peer")
    node = world.node("node", seeds=[peer], flags=flags)
    peer.ask("set kept v")
    peer.ask("set erased v")
    eventually(lambda: holds(node, "kept", "v") and holds(node, "erased", "v"), "the node has both keys")
    node.leave(20)
    peer.ask("erase erased")
    node = world.node("node", seeds=[peer], flags=flags)
    expect(lacks(node, "erased"), "the erased key came back")
    eventually(lambda: holds(node, "kept", "v"), "the node serves the other key")
    expect(node.ask("stats")["entries_restored"] == 2, "the keys did not come from the snapshot")
    node.kill()
    expect(world.node("node", flags=flags).ask("stats")["entries"] == 0, "a snapshot was loaded twice")


@case("snapshot: a second process on the directory gives status 1 and says why")
def directory_in_use(world):
    flags = ["--snapshot-dir", world.log_dir / "shared"]
    world.node("first", flags=flags)
    second = subprocess.run([world.binary, *flags], input="", capture_output=True, text=True, timeout=20,
                            check=False)
    expect(second.returncode == 1 and "in use by another cache" in second.stderr, second.stderr)


@case("snapshot: a kill while the node closes leaves all entries or none")
def killed_while_closing(world):
    folder, entries = world.log_dir / "killed", 400
    for delay in (0, 0.002, 0.01, 0.05):
        node = world.node("node", flags=["--snapshot-dir", folder], listen="")
        node.ask(f"fill {entries} 20000")
        node.tell("quit")
        while node.alive and not any(folder.iterdir()):
            time.sleep(0.0005)
        time.sleep(delay)
        node.kill()
        is_complete = (folder / "snapshot").exists()
        node = world.node("node", flags=["--snapshot-dir", folder], listen="")
        here = node.ask(f"count {entries}")["here"]
        expect(here == (entries if is_complete else 0), f"{here} entries came back")
        expect(not any(folder.iterdir()), "the start left a file")
        node.kill()
