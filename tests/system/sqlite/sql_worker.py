"""A program with replicated databases, which runs the Python that a test sends it. Argument: the extension."""

import ast
import ctypes
import pickle
import sys

log = []
logger = ctypes.CFUNCTYPE(None, ctypes.c_void_p, ctypes.c_int, ctypes.c_char_p)(
    lambda _, code, line: log.append(line.decode(errors="replace")))


def load(extension):
    import sqlite3
    loader = sqlite3.connect(":memory:")
    loader.enable_load_extension(True)
    loader.load_extension(extension)
    loader.close()
    return sqlite3


def run(source, names):
    """Returns the value of the last statement."""
    statements = ast.parse(source)
    last = statements.body.pop().value if isinstance(statements.body[-1], ast.Expr) else None
    exec(compile(statements, "test", "exec"), names)
    return last and eval(compile(ast.Expression(last), "test", "eval"), names)


def main():
    if "--log" in sys.argv:  # such a worker must be killed, because the logger does not outlive Python
        assert ctypes.CDLL("libsqlite3.so.0").sqlite3_config(16, logger, None) == 0  # SQLITE_CONFIG_LOG
    sqlite3 = load(sys.argv[1])
    names = {"sqlite3": sqlite3, "log": log, "connect": lambda uri, timeout=30: sqlite3.connect(
        uri, uri=True, timeout=timeout, isolation_level=None, check_same_thread=False)}
    while sys.stdin.buffer.peek():
        try:
            answer = None, run(pickle.load(sys.stdin.buffer), names)
        except sqlite3.Error as error:
            answer = error.sqlite_errorname, str(error)
        pickle.dump(answer, sys.stdout.buffer)
        sys.stdout.flush()


if __name__ == "__main__":
    main()
