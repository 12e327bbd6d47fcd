"""python_tests.py PART/VERSION: runs the Python tests of the working directory, except those that skipped.txt lists for
this part."""
import fnmatch
import pathlib
import sys
import unittest

from harness import until


def flatten(suite):
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def make_transfers_patient(dgraft):
    """The releases' tests only prepare with a transfer, and it expires if the machine pauses for 100 ms."""
    transfer = dgraft.Replica.transfer

    def transfer_patiently(replica, *arguments, timeout):
        until('a transfer', lambda: transfer(replica, *arguments, timeout=timeout) is None, timeout,
              despite=(dgraft.NotDone, dgraft.Unknown))
    dgraft.Replica.transfer = transfer_patiently


def main():
    tests = {test.id(): test for test in flatten(unittest.defaultTestLoader.discover('.'))}
    make_transfers_patient(sys.modules['dgraft'])
    for line in pathlib.Path(__file__).with_name('skipped.txt').read_text().splitlines():
        if line and not line.startswith('#'):
            parts, name, reason = line.split(maxsplit=2)
            if fnmatch.fnmatch(sys.argv[1], parts):
                if tests.pop(name, None) is None:
                    sys.exit(f'skipped.txt names {name}, and {sys.argv[1]} has no such test')
                print(f'skipped {name}: {reason}', flush=True)
    sys.exit(not unittest.TextTestRunner().run(unittest.TestSuite(tests.values())).wasSuccessful())


if __name__ == '__main__':  # dgraft.check imports this file again
    main()
