"""Feeds scrapes to `promtool test rules`, and finds out which of the installed alerts fire."""

import json
import re

from harness import TOP, run, until
from web_cluster import get

RULES = TOP / "tools/prometheus/dgraft.rules.yml"
OF_THE_MACHINE = {"DiskFilling", "SlowSyncs", "SlowCommits"}  # true or not, whatever a test stages
STEPS = 24  # of 30 s


def scrape(targets):
    """Returns the samples of these addresses, with the labels and the `up` that Prometheus adds."""
    samples = {}
    for instance, address in targets.items():
        own = f'job="{"serve" if instance == "serve" else "nodes"}",instance="{instance}"'
        try:
            response = get(address, "/metrics")
            text = response.text if response.status == 200 else ""
        except OSError:
            text = ""
        samples[f"up{{{own}}}"] = float(text != "")
        for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", text, re.M):
            samples[f"{name}{{{own}{',' if labels else ''}{labels}}}"] = float(value)
    return samples


def lacks_a_node(samples):
    """Returns whether a target gave no metrics, or a monitor has no status or no metrics of a member."""
    informed = {series.partition(",node=")[0] + re.search(r',node="\d+"', series)[0]
                for series in samples if series.startswith("dgraft_info{")}
    return any(value == 0 or series.startswith("dgraft_up{") and series.replace("_up", "_info")[:-1] not in informed
               for series, value in samples.items() if series.startswith(("up{", "dgraft_up{")))


def scrape_all(targets):
    """As scrape, but discards scrapes that lack a node. `fired` would take a pause for an outage that lasts."""
    return until("a scrape of all nodes", lambda: not lacks_a_node(samples := scrape(targets)) and samples)


def scrape_settled(targets):
    """As scrape_all, but counts the entries that are on their way as arrived, once they have. `fired` would take them
    for a lag that lasts."""
    first = scrape_all(targets)
    for series in first:
        if series.startswith("dgraft_applied_index{"):
            committed = first[series.replace("applied", "commit")]
            until(f"{series} to catch up", lambda: scrape(targets).get(series, 0) >= committed)
            first[series] = committed
        elif series.startswith("dgraft_peer_lag_entries{") and first[series] > 0:
            until(f"{series} to fall", lambda: scrape(targets).get(series, 0) < first[series])
            first[series] = 0
    return first


def values_of(series, scrapes):
    values = [samples.get(series) for samples in scrapes]
    text = " ".join("stale" if value is None else f"{value:f}" for value in values)
    if None in values[-2:]:
        return text
    grows = re.match(r"\w+(_total|commit_index|applied_index)\{", series) and "leader_changes" not in series
    step = max(values[-1] - values[-2], 0) if grows else 0
    return f"{text} {values[-1] + step:f}+{step:f}x{STEPS}"


def fired(scrapes, file):
    """Returns the (name, cluster, job, severity) of each alert that ever fires, if the scrapes are 30 s apart, and
    things then go on for twelve minutes as between the last two."""
    series = sorted({name for samples in scrapes for name in samples if "_bucket" not in name})
    file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "30s", "tests": [{
        "interval": "30s", "input_series": [{"series": name, "values": values_of(name, scrapes)} for name in series],
        "promql_expr_test": [{
            "expr": 'group by (alertname, cluster, job, severity) (max_over_time(ALERTS{alertstate="firing"}[1h])) '
                    "or vector(0)",
            "eval_time": f"{30 * (len(scrapes) + STEPS)}s", "exp_samples": []}]}]}))
    said = run("promtool", "test", "rules", file, code=None)
    assert "got:" in said, said
    alerts = re.findall(r'alertname="Dgraft(\w+)"(?:, cluster="([^"]*)")?, job="(\w+)", severity="(\w+)"', said)
    return {alert for alert in alerts if alert[0] not in OF_THE_MACHINE}
