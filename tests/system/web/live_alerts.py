"""Runs a real Prometheus with the installed rules, whose minutes last two seconds."""

import json
import re
import urllib.parse

from fired_alerts import OF_THE_MACHINE, RULES
from web_cluster import get


class Prometheus:
    """Scrapes the nodes as the job "nodes", and the monitor as the job "serve"."""

    def __init__(self, room, address, targets):
        self.address = address
        rules = re.sub(r"for: (\d+)m", lambda found: f"for: {2 * int(found[1])}s", RULES.read_text())
        (room.directory / "live_rules.yml").write_text(rules)
        jobs = {"nodes": [at for name, at in targets.items() if name != "serve"], "serve": [targets["serve"]]}
        (room.directory / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["live_rules.yml"],
            "scrape_configs": [{"job_name": job, "static_configs": [{"targets": at}]} for job, at in jobs.items()]}))
        room.spawn("prometheus", "prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
                   f"--web.listen-address={address}")

    def query(self, expression):
        """Returns the labels of each result; nothing while the server starts."""
        try:
            response = get(self.address, "/api/v1/query?query=" + urllib.parse.quote(expression))
        except OSError:
            return []
        return [row["metric"] for row in json.loads(response.text)["data"]["result"]] if response.status == 200 else []

    def firing(self):
        """Returns the same as `fired`, for this moment."""
        alerts = {(row["alertname"].removeprefix("Dgraft"), row.get("cluster"), row["job"], row["severity"])
                  for row in self.query('ALERTS{alertstate="firing"}')}
        return {alert for alert in alerts if alert[0] not in OF_THE_MACHINE}
