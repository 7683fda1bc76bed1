"""Records the data of a release for tests/e2e/cluster/old_data.rs: see docs/internals/releasing.md.

A cluster of the release runs under load, and is killed. Its folders become the archive. The same release then starts on these
folders, to check the recording, and to tell which scrapes were in the disk buffer of the edge site.
"""

import argparse
import json
import shutil
import tarfile
import tempfile
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from load import Senders, Target, write_request
from processes import HOST, INGESTERS, Cluster, now_ms, wait_until

DATA = Path(__file__).resolve().parents[1] / "cluster/data"
DAY_SECONDS = 86_400
# The edge site has this many files of scrapes when it is killed.
BUFFER_FILES = 4

CENTRE_CONFIG = "global: {scrape_interval: 2s, evaluation_interval: 2s}\nrule_files: [rules.yml]\n"
# The alerts do not depend on recent samples, so they have no reason to end while the cluster is stopped.
RULES = """groups:
- name: sites
  rules:
  - {record: 'site:series:count', expr: 'count by (cluster) ({__name__=~"page_total|requests_total"})'}
  - {alert: Scraped, expr: 'last_over_time(page_total{n="0"}[1h])', for: 2s}
  - {alert: Pushed, expr: 'last_over_time(requests_total{n="0"}[1h])', for: 2s}
- name: centre
  rules:
  - {alert: Always, expr: 'vector(1)', for: 2s}
"""
ALERTS = 3
EDGE_CONFIG = """global: {scrape_interval: 1s}
scrape_configs: [{job_name: shop, file_sd_configs: [{files: [targets.json]}]}]
"""
QUERIES = (
    ("anonymous", 'count by (cluster, __name__) ({__name__=~".+"})'),
    ("anonymous", "sum by (cluster) (count_over_time(page_total[1m]))"),
    ("anonymous", 'page_total{n="0"}'),
    ("anonymous", 'requests_total{n="0"}'),
    ("anonymous", "sum_over_time(replica[1m])"),
    ("anonymous", "orders_total"),
    ("anonymous", "order_seconds"),
    ("anonymous", "site:series:count"),
    ("anonymous", "ALERTS"),
    ("anonymous", "backup_bytes"),
    ("anonymous", "mistake"),
    ("team-a", "sum(count_over_time(requests_total[1m]))"),
)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the binary of the release")
    parser.add_argument("version", help="the version of the release, such as 0.6.0")
    arguments = parser.parse_args()
    name = f"cluster-{arguments.version}"
    if (DATA / f"{name}.tar.xz").exists():
        parser.error(f"{DATA / name}.tar.xz exists, and a recording is never replaced")
    folder = Path(tempfile.mkdtemp(prefix="ringwood-recording-"))
    print(f"The logs are in {folder}, which is kept if the recording fails.", flush=True)
    with ExitStack() as cleanup:
        answers = record(Cluster(arguments.binary.resolve(), folder, cleanup), cleanup)
    with tarfile.open(folder / "killed.tar.xz", "w:xz") as archive:
        for path in sorted((folder / "killed").iterdir()):
            archive.add(path, path.name, filter=without_owner)
    shutil.move(folder / "killed.tar.xz", DATA / f"{name}.tar.xz")
    (DATA / f"{name}.json").write_text("[\n" + ",\n".join(map(json.dumps, answers)) + "\n]\n")
    shutil.rmtree(folder)
    print(f"Recorded {DATA / name}.tar.xz and {name}.json.")


def record(cluster: Cluster, cleanup: ExitStack) -> list[dict[str, Any]]:
    """Leaves the content of the archive in the folder `killed`, and returns the answers."""
    configure(cluster, cleanup.enter_context(Target()))
    cluster.start()
    senders = Senders(cluster)
    cleanup.callback(senders.stop)
    history = store_settings_and_history(cluster)
    wait_until("all alerts fire", lambda: len(firing_alerts(cluster)) == ALERTS)
    wait_until("blocks are merged", lambda: any(cluster.folder.glob("bucket/runs/*/anonymous/*.manifest")))
    wait_until("the history has aggregates", lambda: any(cluster.folder.glob("bucket/runs/*/past/**/*.rwa")))
    cluster.run("ctl", "delete-series", 'heat{room="c"}', "--tenant=past", "--yes")
    cluster.run("ctl", "delete-series", "mistake", "--yes")

    end = now_ms() // 1000
    wait_until("all senders and rules have passed the end of the queries", lambda: has_passed(cluster, end))
    recent = {"start": senders.start_ms // 1000, "end": end, "step": 3}
    queries = [{"tenant": tenant, "query": query} | recent for tenant, query in QUERIES]
    queries += [{"tenant": "past", "query": query} | history for query in ("heat", "max_over_time(heat[6h])")]
    answers = ask(cluster, queries)
    cluster.run("ctl", "backup", "backup")
    facts = {"featureLevel": cluster.api("status/cluster")["featureLevel"], "alerts": firing_alerts(cluster)}

    cluster.kill(*INGESTERS)
    killed_ms = now_ms()
    cluster.kill("centre", "gateway")
    senders.stop()
    buffer = cluster.folder / "edge/buffer"
    wait_until("the edge site has buffered scrapes", lambda: len(list(buffer.glob("*.records"))) >= BUFFER_FILES)
    cluster.kill("edge")
    stopped_ms = now_ms()
    # RocksDB's LOG is a text for people, with details of the machine.
    shutil.copytree(cluster.folder, cluster.folder / "killed", ignore=shutil.ignore_patterns("log", "LOG", "LOG.old.*"))

    cluster.start()
    scraped = scraped_samples(cluster, stopped_ms)
    assert sum(time_ms > killed_ms for time_ms, _ in scraped[0]["samples"]) >= 3, "the disk buffer has too few scrapes"
    assert ask(cluster, queries) == answers, "the release itself answers differently after a restart"
    pushed = [
        {"tenant": tenant, "selector": selector, "samples": samples}
        for (tenant, selector), samples in senders.acknowledged.items()
    ]
    facts |= {
        "startMs": senders.start_ms,
        "stoppedMs": stopped_ms,
        "sentDeltas": senders.sent_deltas,
        "pushed": pushed,
        "scraped": scraped,
    }
    (cluster.folder / "killed/facts.json").write_text(json.dumps(facts))
    return answers


def configure(cluster: Cluster, target: Target) -> None:
    (cluster.folder / "centre/prometheus.yml").write_text(CENTRE_CONFIG)
    (cluster.folder / "centre/rules.yml").write_text(RULES)
    (cluster.folder / "edge/prometheus.yml").write_text(EDGE_CONFIG)
    targets = [{"targets": [f"{HOST}:{target.server_port}"], "labels": {"instance": "shop"}}]
    (cluster.folder / "edge/targets.json").write_text(json.dumps(targets))


def store_settings_and_history(cluster: Cluster) -> dict[str, int]:
    """Stores what tests/e2e/cluster/old_data/stored.rs checks. Returns the range of a query for the imported history."""
    cluster.run("ctl", "tenant", "set", "--tenant=team-a", "ingestion_rate: 54321")
    # No period of this policy ends for the history, however old the recording gets.
    policy = ("raw: forever", "1h: forever", '{namespace="dev"}: 1w')
    cluster.run("ctl", "retention", "set", "--tenant=past", "--yes", *policy)
    group = b"name: g\nrules:\n- {record: 'shop:one', expr: 'vector(1)'}\n"
    cluster.request("team-b", "/config/v1/rules/shop", group, "application/yaml")
    cluster.request("anonymous", "/metrics/job/nightly", b"backup_bytes 5e9\n")
    mistake = write_request([({"__name__": "mistake", "cluster": "north"}, 1)], now_ms())
    cluster.request("anonymous", "/api/v1/write", mistake, "application/x-protobuf")

    start = (now_ms() // 1000 // DAY_SECONDS - 5) * DAY_SECONDS
    times = range(start, start + 2 * DAY_SECONDS, 120)
    lines = [f'heat{{room="{room}"}} {step % 97} {time}\n' for room in "abc" for step, time in enumerate(times)]
    (cluster.folder / "past.om").write_text("".join(lines) + "# EOF\n")
    cluster.run("tool", "import", "past.om", "--tenant=past")
    (cluster.folder / "past.om").unlink()
    return {"start": start, "end": times.stop, "step": 6 * 3600}


def firing_alerts(cluster: Cluster) -> dict[str, str]:
    """The start of each firing alert, by its name."""
    alerts = cluster.api("alerts")["alerts"]
    return {alert["labels"]["alertname"]: alert["activeAt"] for alert in alerts if alert["state"] == "firing"}


def has_passed(cluster: Cluster, time: int) -> bool:
    selectors = ["page_total", "requests_total", "replica", "orders_total", "backup_bytes"]
    selectors += [f'ALERTS{{alertname="{name}"}}' for name in ("Scraped", "Pushed", "Always")]
    return all(cluster.api("query", query=f"timestamp({selector}) > {time}")["result"] for selector in selectors)


def ask(cluster: Cluster, queries: list[dict[str, Any]]) -> list[dict[str, Any]]:
    results = (cluster.api("query_range", **query)["result"] for query in queries)
    return [query | {"result": sorted(result, key=json.dumps)} for query, result in zip(queries, results, strict=True)]


def scraped_samples(cluster: Cluster, end_ms: int) -> list[dict[str, Any]]:
    """The samples of the edge site up to a time. A scraper delivers in order, so a later sample shows that none is to come."""
    later = f"timestamp(page_total) > {end_ms / 1000}"
    wait_until("the edge site has delivered its buffer", lambda: cluster.api("query", query=later)["result"])
    return [
        {
            "tenant": "anonymous",
            "selector": f'page_total{{n="{series["metric"]["n"]}"}}',
            "samples": [(round(time * 1000), int(value)) for time, value in series["values"]],
        }
        for series in cluster.api("query", query="page_total[1h]", time=end_ms / 1000)["result"]
    ]


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    return member.replace(uid=0, gid=0, uname="", gname="", deep=False)


if __name__ == "__main__":
    main()
