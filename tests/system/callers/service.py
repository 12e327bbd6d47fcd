"""Members of caller_service.c and their callers, as processes."""

from typing import NamedTuple

from harness import DIALOGUE, Room, address, member_list, until

DONE, NOT_DONE, UNKNOWN, GIVEN_UP = range(4)
OTHER, REFUSED, UNAVAILABLE, NOT_YET = range(4)
SUBMIT, QUERY = 1, 3
RESULT_LOST, REPLY_LOST = 1, 2


class Outcome(NamedTuple):
    end: int
    total: int
    reply_size: int
    lost: int
    ticket: str  # what a retry needs
    why: str


def call(caller, *words):
    """Sends a line to a caller_client, and returns the outcome of that call."""
    fields = caller.ask(*words).split(" ", 7)
    end, total, reply_size, lost = map(int, fields[:4])
    return Outcome(end, total, reply_size, lost, " ".join(fields[4:7]), "".join(fields[7:]))


def numbers(process, *words):
    return tuple(map(int, process.ask(*words).split()))


def arguments(options):
    return [f"{name}={value}" for name, value in options.items() if value is not None]


class Service(Room):
    """A room for one cluster. Member N has the process `members[N]`."""

    def __init__(self, service, client, count=3, **options):
        super().__init__()
        self.service_path, self.client_path = service, client
        self.ids = range(1, count + 1)
        self.options = {"members": member_list(count), "election": 500, **options}
        self.servers = ",".join(address(n) for n in self.ids)
        self.members = {}

    def start(self, n, path=None, **options):
        """Starts a member, after killing it if it runs."""
        if n in self.members:
            self.members[n].crash()
        options = {"directory": f"n{n}", "id": n, **self.options, **options}
        if options.get("commit"):
            options["commit"] = f"n{n}.state"
        self.members[n] = self.spawn(f"n{n}", path or self.service_path, *arguments(options), **DIALOGUE)

    def start_all(self, **options):
        for n in self.ids:
            self.start(n, **options)
        return self.leader()

    def caller(self, path=None, **options):
        options = {"servers": self.servers, "timeout": 100000, **options}
        return self.spawn("callers", path or self.client_path, *arguments(options), **DIALOGUE)

    def statuses(self):
        """Returns the different pairs of leader and term among the members that run."""
        return {numbers(member, "status") for member in self.members.values() if member.poll() is None}

    def leader(self):
        """Waits until the members that run agree on one of them."""
        def agreed():
            leader, *others = {leader for leader, _ in self.statuses()}
            return not others and leader != 0 and self.members[leader].poll() is None and leader
        return until("a leader", agreed)

    def transfer(self, n):
        until(f"member {n} to lead", lambda: self.leader() == n or self.members[n].ask("transfer", n) is None)

    def tallies(self):
        """Returns the different pairs of total and faults among the members that run."""
        return {numbers(member, "tally") for member in self.members.values() if member.poll() is None}

    def time_failover(self, caller, worker=0, in_flight=0):
        """Kills and restarts the leader while one thread submits, or so many calls are in flight.

        Returns the longest call in ms.
        """
        def await_commands():
            goal = int(caller.ask("done")) + 5 * max(in_flight, 1)
            until("more commands", lambda: int(caller.ask("done")) >= goal)

        leader = self.leader()
        self.tallies()
        caller.ask(*(("flood", worker, in_flight) if in_flight else ("load", worker, 1, 0)))
        await_commands()
        self.members[leader].crash()
        await_commands()
        _, longest_us = numbers(caller, "join")
        self.start(leader)
        return longest_us / 1000

    def hold(self):
        """Makes `apply` wait in the next command "hold"."""
        (self.directory / "held").unlink(missing_ok=True)
        (self.directory / "hold").touch()

    def await_held(self):
        until("`apply` to wait", (self.directory / "held").exists)

    def release(self):
        (self.directory / "hold").unlink()
