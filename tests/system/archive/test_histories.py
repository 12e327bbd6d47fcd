#!/usr/bin/env -S python3 -B
"""Archives with several clusters, and copies that two archivers, or one with a rolled back disk, have written."""

import json
import shutil
import tarfile
import time
import unittest
from pathlib import Path

from archive_rig import QUICK, ArchiveCase
from harness import member_list, until

STORED = Path(__file__).parent / "stored"


def add_files(source, copy):
    """Copies as the manual does, and fails if a name has had other bytes."""
    for path in source.glob("*/[!.]*"):
        target = copy / path.relative_to(source)
        assert not target.exists() or target.read_bytes() == path.read_bytes(), path
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, target)


def drop_salts(archive):
    """Gives the folders the names of 0.10.0, which wrote the same files."""
    for folder in list(archive.glob("2*")):
        folder.rename(folder.with_name(folder.name.rpartition("-")[0]))


class Histories(ArchiveCase):
    def archive_key(self, key, *options):
        """Lets an archiver run until it is healthy, and has a new key."""
        site = self.site
        site.start_archiver(*QUICK, *options)
        site.await_health()
        site.await_entry(site.put(key))
        self.assertEqual(site.archiver.stop(), 0)

    def replace_cluster(self, name, *source):
        site = self.site
        site.nodes[1].stop()
        (site.directory / "n1").rename(site.directory / f"before-{name}")
        site.raftctl("format", "n1", "--cluster", name, "--node", 1, "--members", member_list(1), *source)
        site.start_all()

    def test_it_follows_a_restore_and_a_return(self):
        site = self.site
        site.found(1)
        self.archive_key("first")
        site.start_archiver(*QUICK, "--timeout", 1)
        site.await_health()
        site.ask("backup", "backup")
        self.replace_cluster("undone", "--from", "backup")
        site.await_entry(site.put("abandoned"))
        site.await_health()
        self.assertEqual(site.archiver.stop(), 0)
        self.assertIn("old cluster    undone", site.restore("new", site.archive))

        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        (site.directory / "before-undone").rename(site.directory / "n1")
        site.start_all()
        self.archive_key("returned")
        self.assertEqual(list(site.keys(site.archive)), ["first", "returned"])
        self.assertEqual([row["cluster"] for row in site.inspect(site.archive)["folder"]], ["demo", "undone", "demo"])
        shutil.rmtree(site.folders()[0])  # as when it expires
        self.assertEqual(list(site.keys(site.archive)), ["first", "returned"])

    def test_it_follows_a_restore_with_a_skip(self):
        site = self.site
        site.found(1)
        self.archive_key("first")
        site.ask("backup", "backup")
        self.replace_cluster("undone", "--from", "backup", "--skip", 0)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("its second backup", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 3)
        site.await_entry(site.put("later"))
        until("the newest backup", lambda: any(site.folders()[-1].glob("snapshot-*")))
        self.assertEqual(site.archiver.stop(), 0)
        shutil.rmtree(site.folders()[1])
        self.assertEqual(list(site.keys(site.archive)), ["first", "later"])

    def test_it_refuses_a_cluster_that_was_formatted_alike(self):
        site = self.site
        site.found(1)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.archiver.stop()
        self.archive_key("first")
        folders = site.folders()
        self.replace_cluster("demo")
        site.start_archiver(*QUICK, "--keep", "1s", "--backup-every", "1s")
        until("the refusal", lambda: "give the archiver another directory" in site.get("health")[1])
        self.assertIn("give the archiver another directory", site.archiver.log())
        time.sleep(1.5)  # in which the first folder would expire
        site.archiver.crash()
        site.start_archiver(*QUICK)

        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        (site.directory / "before-demo").rename(site.directory / "n1")
        site.start_all()
        site.await_entry(site.put("later"))
        self.assertEqual((site.folders(), site.metric("gaps_total")), (folders, 0))

    def test_unrelated_clusters_need_a_folder_unless_0_10_0_has_archived_them(self):
        site = self.site
        site.found(1)
        self.archive_key("production")
        common, site.archive = site.archive, site.directory / "second"
        self.replace_cluster("staging")
        for _ in range(5):
            site.put("staging")  # it gets further than the other one
        until("a later name", lambda: site.is_later_than(common))
        self.archive_key("staging")
        add_files(site.archive, common)
        for point in [], ["--to", "1s"]:
            said = site.restore("new", common, *point, code=1)
            self.assertRegex(said, 'not restored from each other: "demo" .* "staging" .* name the folder')
        self.assertEqual(site.inspect(common)["summary"][0]["verdict"], "ambiguous")
        self.assertEqual(list(site.keys(min(common.glob("2*")))), ["production"])

        site.archive = common
        site.start_archiver(*QUICK)
        until("the verdict", lambda: "not restored from each other" in site.get("health")[1])
        self.assertEqual((site.metric("healthy"), site.metric("age_seconds")), (0, float("inf")))
        self.assertEqual(site.archiver.stop(), 0)

        drop_salts(common)
        old = site.folders()[-1]
        site.start_archiver(*QUICK, "--backup-every", "1s", "--keep", "1s")
        until("the expiry of that folder", lambda: not old.exists())
        site.await_health()
        self.assertEqual(site.archiver.stop(), 0)
        self.assertEqual(list(site.keys(common)), ["staging"])

    def test_a_clone_that_runs_beside_its_source_needs_a_folder(self):
        site = self.site
        site.found(1)
        self.archive_key("first")
        common, servers = site.archive, site.client
        site.raftctl("restore", "n2", "--from", common, "--cluster", "clone", "--node", 1, "--members",
                     member_list(1, 7100))
        site.start(2)
        until("a later name", lambda: site.is_later_than(common))
        site.archive, site.client = site.directory / "second", ["--servers", member_list(1, 7100)[2:]]
        self.archive_key("cloned")
        add_files(site.archive, common)
        self.assertEqual(list(site.keys(common)), ["cloned", "first"])

        site.archive, site.client = site.directory / "own", servers
        shutil.copytree(min(common.glob("2*")), site.archive / min(common.glob("2*")).name)
        self.archive_key("later")
        add_files(site.archive, common)
        self.assertRegex(site.restore("new", common, code=1), 'ran at the same time: "demo" .* "clone"')

    def test_an_archiver_that_is_moved_to_a_clone_is_not_healthy_and_deletes_nothing(self):
        site = self.site
        site.found(1)
        site.ask("backup", "backup")
        site.raftctl("restore", "n2", "--from", "backup", "--cluster", "clone", "--node", 1, "--members",
                     member_list(1, 7100))
        clone = ["--servers", member_list(1, 7100)[2:]]
        site.start(2)
        site.raftctl("list", *clone)
        site.start_archiver(*QUICK, "--backup-every", "1s")
        until("two backups", lambda: len(list(site.archive.glob("*/snapshot-*"))) >= 2)
        site.await_entry(site.put("later"))
        self.assertEqual(site.archiver.stop(), 0)
        folders = site.folders()

        site.client = clone
        site.put("junk")
        site.ask("snapshot")
        site.start_archiver(*QUICK, "--keep", "1s", "--backup-every", "1s")
        until("the verdict", lambda: "ran at the same time" in site.get("health")[1])
        until("the refusal to delete", lambda: "deletes no folder" in site.archiver.log())
        self.assertEqual(site.folders()[:len(folders)], folders)
        self.assertIn("ran at the same time", site.restore("new", site.archive, code=1))

    def test_a_return_outlasts_the_folders_of_0_10_0(self):
        site = self.site
        site.found(1)
        self.archive_key("first")
        own, site.archive = site.archive, site.directory / "second"
        self.replace_cluster("other")
        site.ask("backup", "backup2")
        self.replace_cluster("undone", "--from", "backup2")  # no proof links it with the first
        until("a later name", lambda: site.is_later_than(own))
        self.archive_key("abandoned")
        add_files(site.archive, own)
        drop_salts(own)

        site.archive = own
        first = site.folders()[0]
        site.nodes[1].stop()
        shutil.rmtree(site.directory / "n1")
        (site.directory / "before-other").rename(site.directory / "n1")
        site.start_all()
        self.archive_key("returned")
        shutil.rmtree(first)
        self.assertEqual(list(site.keys(own)), ["first", "returned"])

    def test_a_copy_survives_rollbacks_of_the_archivers_disk(self):
        site = self.site
        far, images = site.directory / "far", []
        site.found(1)
        keys = []
        for step, image in enumerate([None, None, 0, None, 1, None]):
            if image is not None:
                shutil.rmtree(site.archive)
                shutil.copytree(images[image], site.archive)
            keys.append(f"key{step}")
            self.archive_key(keys[-1])
            images.append(shutil.copytree(site.archive, site.directory / f"image{step}"))
            add_files(site.archive, far)
            self.assertEqual(list(site.keys(far)), keys)
        self.assertEqual(len(site.folders()), 1)
        self.assertEqual(site.inspect(far)["summary"][0]["verdict"], "healthy")
        site.raftctl("verify", far, "n1")
        self.assertEqual(site.raftctl("log", far, "--kind", "put").count("PUT"), len(keys))

    def test_the_stored_archive_with_branching_runs_opens(self):
        site = self.site
        with tarfile.open(STORED / "runs.tar.xz") as file:
            file.extractall(site.directory)
        self.assertEqual(list(site.keys("far")), ["key0", "key1", "key2"])
        summary = json.loads(site.raftctl("inspect", "--json", "--quiet", STORED / "runs.tar.xz"))
        self.assertEqual(summary["verdict"], "healthy")


if __name__ == "__main__":
    unittest.main()
