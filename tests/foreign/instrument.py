"""Change a copy of the third-party suite so that one difference does not hide the steps after it.

usage: instrument.py FOLDER_OF_THE_TESTS

A failed comparison in a test calls S3Conf.StepFailed instead of returning. Errors are compared without
their messages, which are not part of the S3 API. The patterns rely on the layout of gofmt.
"""

import pathlib
import re
import sys

TEST = re.compile(r"^func [A-Z]\w*\(s \*S3Conf\) error \{$.*?^\}$", re.M | re.S)
# An `if` without an `else`, whose only statement returns a value.
GUARD = re.compile(r"^(\t+)if (?P<condition>.*) \{\n\1\treturn (?P<value>.*(?:\n\1\t\t.*)*)\n\1\}$", re.M)


def continue_after_comparisons(test: re.Match[str]) -> str:
    def replace(guard: re.Match[str]) -> str:
        condition, value = guard["condition"], guard["value"]
        if not re.match(r"err :?= (check|compare)", condition) and not re.match(r'fmt.Errorf\(".*expected', value):
            return guard[0]
        # The tables of the PublicBucket tests name each row, but not in every failure.
        if value == "err" and "test.Action" in test.string[test.start() : test.start() + guard.start()]:
            value = 'fmt.Errorf("%v: %w", test.Action, err)'
        return f"if {condition} {{\ns.StepFailed({value})\n}}"

    return GUARD.sub(replace, test[0])


def substitute(path: pathlib.Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"))
    if count == 0:
        sys.exit(f"cannot instrument {path}: nothing matches {pattern}; adapt instrument.py to this version")
    path.write_text(text, encoding="utf-8")


def main(folder: pathlib.Path) -> None:
    for path in folder.glob("*.go"):
        if "iam" not in path.name.lower():
            path.write_text(TEST.sub(continue_after_comparisons, path.read_text(encoding="utf-8")), encoding="utf-8")
    substitute(folder / "s3conf.go", r"type S3Conf struct \{", r"\g<0> StepFailed func(error)")
    substitute(folder / "utils.go", r"if \S+ != apiErr\.Description \{", "if false {")


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
