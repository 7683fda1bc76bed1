"""Causes each loss of docs/operate/recovery.md, runs the commands of its section and of the runbooks, and counts the samples.

Clusters are formed with the commands of docs/start/cluster.md. tests/e2e/cluster/start runs the rest of Start.
"""

import shutil
import time

from installation import Installation, wait_until
from pages import commands, runbook

# Scenarios unpack their sections, so a command that no scenario knows is an error.
SECTIONS = commands("operate/recovery.md")
ONE_INGESTER = SECTIONS.pop("One ingester is lost")
NO_MAJORITY = SECTIONS.pop("A shard without a majority")
ALL_INGESTERS = SECTIONS.pop("All ingesters are lost")
BLOCKS = SECTIONS.pop("Blocks are lost")
TAKE_OVER, CONFIRM, START_SINGLE, ADOPT = SECTIONS.pop("A single process")
assert not SECTIONS, f"no scenario runs {SECTIONS}"

SERIES = 40
SHARDS = (1, 2)


def expect(site: Installation, **counts: int) -> None:
    wait_until(f"queries count {counts}", lambda: {name: site.count(f"{name}_value") for name in counts} == counts)


def push(site: Installation, name: str, age_seconds: int = 0) -> None:
    timestamp = int(time.time()) - age_seconds
    lines = (f"{name},instance={number} value=1 {timestamp}" for number in range(SERIES))
    site.request("/write?precision=s", "\n".join(lines))
    expect(site, **{name: SERIES})


def fill(site: Installation) -> None:
    """Writes samples that reach the bucket, and samples that only the ingesters have."""
    push(site, "shipped", age_seconds=86400)

    def is_shipped() -> bool:
        status = site.status()
        return bool(status["blocks"]["count"] >= len(SHARDS) or status["compaction"]["runs"])

    wait_until("the samples are in the bucket", is_shipped)
    push(site, "recent")


def one_ingester(site: Installation) -> None:
    nodes, remove = ONE_INGESTER
    lost = site.form_cluster()[2]
    fill(site)
    lost.kill()
    added = site.add_ingester()
    assert lost.grpc in site.run(nodes)
    site.run(remove, NODE=site.nodes()[lost.grpc])
    node = site.nodes()[added.grpc]
    wait_until("the new node has all shards", lambda: all(node in site.replicas(shard) for shard in SHARDS))
    expect(site, shipped=SERIES, recent=SERIES)

    def rebuilds() -> bool:
        result = site.attempt(runbook("RingwoodReplicaDamaged", "ctl rebuild"), SHARD=1, NODE=node)
        assert result.returncode == 0 or "has no leader" in result.stdout, result.stdout
        return result.returncode == 0

    wait_until("the shard has a leader, and its replica is rebuilt", rebuilds)
    added.stop()
    site.run(runbook("RingwoodReplicaDamaged", "ctl verify"), PATH=added.folder / "data")


def place(site: Installation, shard: int, wanted: set[int]) -> None:
    """Moves are refused while the cluster balances the shard by itself."""

    def step() -> bool:
        present = site.replicas(shard)
        for old, new in zip(present - wanted, wanted - present):
            site.attempt(f"ringwood ctl move {shard} --from {old} --to {new}")
        return present == wanted

    wait_until(f"shard {shard} is on the nodes {wanted}", step)


def no_majority(site: Installation) -> None:
    remove, from_survivor, from_nothing = NO_MAJORITY
    founders = site.form_cluster()
    fill(site)
    # Meta keeps its majority on the founders.
    added = [site.add_ingester() for _ in range(3)]
    lost = [site.nodes()[machine.grpc] for machine in added]
    survivor = site.nodes()[founders[0].grpc]
    place(site, 1, {survivor, *lost[:2]})
    place(site, 2, set(lost))
    for machine in added:
        machine.kill()
    site.run(runbook("RingwoodShardWithoutLeader", "ctl shards"))
    for node in lost:
        site.run(remove, NODE=node)
    # The page says that the command is refused for some seconds.
    wait_until("shard 1 is recovered", lambda: site.attempt(from_survivor, SHARD=1, NODE=survivor).returncode == 0)
    wait_until("shard 2 is recovered", lambda: site.attempt(from_nothing, SHARD=2).returncode == 0)
    expect(site, shipped=SERIES)
    wait_until("only the survivor's recent samples are left", lambda: 0 < site.count("recent_value") < SERIES)
    push(site, "later")


def all_ingesters(site: Installation) -> None:
    adopt, show, confirm = ALL_INGESTERS
    site.form_cluster()
    site.run("ringwood ctl retention set 'raw: 93d'")
    site.run("ringwood ctl tenant set --tenant=shop 'ingestion_rate: 4321'")
    site.request("/config/v1/rules/shop", "{name: kept, rules: [{alert: Down, expr: up == 0}]}")
    fill(site)
    for saved in ("settings/*/tenant-settings/*/*/*", "settings/*/rule-groups/*/*/*"):
        wait_until(f"the bucket has {saved}", lambda: any(site.bucket.glob(saved)))
    lost = site.status()["clusterId"]
    for machine in site.machines:
        machine.kill()

    site.form_cluster()
    expect(site, shipped=0)
    wait_until("the settings are back", lambda: "4321" in site.run("ringwood ctl tenant show --tenant=shop"))
    wait_until("the rules are back", lambda: "kept" in site.request("/config/v1/rules"))
    site.run(adopt)
    assert "93d" in site.run(show)
    site.run(runbook("RingwoodRetentionNeedsConfirmation", "ctl retention confirm --"))
    site.run(confirm)
    expect(site, shipped=SERIES, recent=0)
    # Repeating the adoption changes nothing.
    site.run(runbook("RingwoodAbandonedHistory", "ctl recover"), URL="s3://metrics", ID=lost)
    expect(site, shipped=SERIES)


def blocks(site: Installation) -> None:
    verify, preview, rebuild = BLOCKS
    site.settings["RINGWOOD_COMPACTION_ENABLED"] = "false"
    site.form_cluster()
    fill(site)
    file = min(site.bucket.glob("blocks/**/*.rwb"))
    backup = file.read_bytes()
    file.unlink()
    assert site.attempt(verify).returncode == 1
    file.write_bytes(backup)
    site.run(verify)

    file.unlink()
    site.run(preview)
    assert site.attempt(verify).returncode == 1
    site.run(rebuild)
    file.with_name("meta.json").unlink()
    site.run(verify)
    wait_until("queries return the other block", lambda: 0 < site.count("shipped_value") < SERIES)
    expect(site, recent=SERIES)


def single_from_copy(site: Installation) -> None:
    original = site.machine()
    copy = site.machine()
    site.serve(original, START_SINGLE)
    original.stop()
    shutil.copytree(original.folder / "data", copy.folder / "data", ignore=shutil.ignore_patterns("*.sock"))
    site.serve(original, START_SINGLE)
    fill(site)
    original.kill()
    site.serve(copy, START_SINGLE)
    expect(site, shipped=0)
    site.run(TAKE_OVER)
    site.run(CONFIRM)
    expect(site, shipped=SERIES, recent=0)


def single_from_bucket(site: Installation) -> None:
    original = site.machine()
    site.serve(original, START_SINGLE)
    fill(site)
    original.kill()
    site.serve(site.machine(), START_SINGLE)
    expect(site, shipped=0)
    site.run(ADOPT)
    expect(site, shipped=SERIES, recent=0)


def bucket(site: Installation) -> None:
    page = commands("operate/export-and-backup.md")
    original = site.machine()
    site.serve(original, START_SINGLE)
    fill(site)
    for command in page["Backups"]:
        site.run(command)
    original.kill()
    shutil.rmtree(site.bucket)
    site.serve(site.machine(), START_SINGLE)
    expect(site, shipped=0)
    site.run(page["Restore"][0].replace("http://new-cluster:9090", site.url))
    expect(site, shipped=SERIES, recent=SERIES)


SCENARIOS = [one_ingester, no_majority, all_ingesters, blocks, single_from_copy, single_from_bucket, bucket]
