"""A model of "The Hadoop FileSystem API Definition", and a check that a history is linearizable under it.

Every operation on names takes effect at one moment. A stream has two: it opens a file, and later reads or writes that
file, whatever its name is by then. It may fail only if another client has changed the file in between.

The specification lets a file appear either when it is created, as in HDFS, or when it is closed. `shows_writers`
selects the former. test_hadoop.py checks the model against HDFS.
"""

import dataclasses
import posixpath
import typing

NOT_FOUND, EXISTS, NOT_DIRECTORY, NOT_EMPTY, FAILED = "not found", "exists", "not a directory", "not empty", "failed"
ERRORS = (NOT_FOUND, EXISTS, NOT_DIRECTORY, NOT_EMPTY, FAILED)
DIRECTORY = "directory"
DONE = "done"


@dataclasses.dataclass
class Call:
    op: str
    path: str
    argument: str | bytes | None = None  # the destination, or bytes that no other call writes
    flag: bool | None = None  # overwrite or recursive; None in the RENAME that moves into a directory
    result: object = None
    start: int = 0
    end: int = 0


class File(typing.NamedTuple):
    identity: bytes
    data: bytes
    unclosed: bytes = b""  # readers may or may not see it

    def views(self):
        return self.data, self.data + self.unclosed


def within(path, ancestor):
    return f"{path}/".startswith(f"{ancestor}/")


def ancestors(path):
    return [path[:at] for at, letter in enumerate(path) if letter == "/"]


def children(tree, path):
    return {posixpath.basename(one): node for one, node in tree.items() if one and ancestors(one)[-1] == path}


def without(tree, path):
    return {one: node for one, node in tree.items() if not within(one, path)}


def add(tree, path, node, may_replace):
    if any(isinstance(tree.get(one), File) for one in ancestors(path)):
        return NOT_DIRECTORY, tree
    if path in tree and not (may_replace and (tree[path] == DIRECTORY) == (node == DIRECTORY)):
        return EXISTS, tree
    return True, tree | dict.fromkeys(ancestors(path), DIRECTORY) | {path: node}


def delete(tree, call):
    if not call.flag and children(tree, call.path):
        return NOT_EMPTY, tree
    return call.path in tree, without(tree, call.path)


def rename(tree, call):
    source, target = call.path, call.argument
    if call.flag is None and tree.get(target) == DIRECTORY:
        target += "/" + posixpath.basename(source)
    if source not in tree or tree.get(ancestors(target)[-1]) != DIRECTORY:
        return False, tree
    if within(target, source):
        return call.flag is None and source == target, tree
    if target in tree:
        is_alike = (tree[source] == DIRECTORY) == (tree[target] == DIRECTORY)
        if not call.flag or not is_alike or children(tree, target):
            return False, tree
    moved = {target + one.removeprefix(source): node for one, node in tree.items() if within(one, source)}
    return True, without(tree, source) | moved


def describes(status, node):
    """A status is DIRECTORY, or the length of a file."""
    return status in map(len, node.views()) if isinstance(node, File) else status == (node or NOT_FOUND)


def lists(result, tree, path):
    if path not in tree or result in ERRORS:
        return path not in tree and result == NOT_FOUND
    nodes = children(tree, path) if tree[path] == DIRECTORY else {"": tree[path]}
    return result.keys() == nodes.keys() and all(describes(result[name], node) for name, node in nodes.items())


def open_stream(tree, call, shows_writers):
    node = tree.get(call.path)
    if not isinstance(node, File):
        return [(tree, DONE)] * (call.result == NOT_FOUND or (node == DIRECTORY and call.result == EXISTS))
    if call.op == "OPEN" or not shows_writers:
        return [(tree, node)]
    if node.unclosed:  # a file has one writer at a time
        return [(tree, DONE)] if call.result in ERRORS else []
    node = node._replace(unclosed=call.argument)
    return [(tree, node._replace(unclosed=b""))] * (call.result in ERRORS) + [(tree | {call.path: node}, node)]


def close_stream(tree, call, opened):
    files = {node.identity: (path, node) for path, node in tree.items() if node != DIRECTORY}
    path, node = files.get(opened.identity, (None, None))
    if call.op == "OPEN":  # an append does not disturb it
        is_right = path != call.path if call.result in ERRORS else call.result in (node or opened).views()
        return [(tree, DONE)] * is_right
    if call.result in ERRORS:
        return [(tree, DONE)] * (node is None if opened.unclosed else (path, node) != (call.path, opened))
    return [(tree | {path: File(node.identity, node.data + call.argument)}, DONE)] if node else []


def steps(tree, call, opened, shows_writers):
    """What the next step of the call can leave, given its result: pairs of a tree, and DONE or the opened file."""
    after = DONE
    if opened:
        return close_stream(tree, call, opened)
    match call.op:
        case "OPEN" | "APPEND":
            return open_stream(tree, call, shows_writers)
        case "GETFILESTATUS":
            return [(tree, DONE)] * describes(call.result, tree.get(call.path))
        case "LISTSTATUS":
            return [(tree, DONE)] * lists(call.result, tree, call.path)
        case "CREATE":
            node = File(call.argument, b"", call.argument) if shows_writers else File(call.argument, call.argument)
            result, tree = add(tree, call.path, node, call.flag)
            after = node if shows_writers and result is True else DONE
        case "MKDIRS":
            result, tree = add(tree, call.path, DIRECTORY, True)
        case "DELETE":
            result, tree = delete(tree, call)
        case "RENAME":
            result, tree = rename(tree, call)
    return [(tree, after)] * (after != DONE or result == call.result)


def unexplained(history, shows_writers=False):
    """None if the history is linearizable, or else the first call that no order gets past.

    This is the search of Wing and Gong, with Lowe's cache of states. The root is the empty path."""
    history = sorted(history, key=lambda call: call.end)
    stack, seen, furthest = [({"": DIRECTORY}, (None,) * len(history))], set(), 0
    while stack:
        tree, progress = stack.pop()
        waiting = [number for number, state in enumerate(progress) if state != DONE]
        if not waiting:
            return None
        furthest = max(furthest, waiting[0])
        for number in reversed(waiting):
            if history[number].start > history[waiting[0]].end:
                continue
            for changed, state in steps(tree, history[number], progress[number], shows_writers):
                advanced = (*progress[:number], state, *progress[number + 1 :])
                key = frozenset(changed.items()), advanced
                if key not in seen:
                    seen.add(key)
                    stack.append((changed, advanced))
    return history[furthest]
