"""Finds and corrupts bytes in the files of a drive."""

from helpers.bodies import incompressible
from helpers.wire import request

# Text for people, locks and the copy of the credentials: nothing is read from them.
IGNORED_NAMES = ("LOG", "LOCK", "root-credentials")
PATTERN = incompressible(72_000)  # so that it can be found on the drive


def kind_of(path):
    """What a file is, by its place: one kind gets the same number of flips as another."""
    if path.suffix in (".sst", ".blob", ".log", ".parity") or path.name.startswith(
        ("MANIFEST", "CURRENT", "OPTIONS", "IDENTITY")
    ):
        return f"{path.parent.name}/{path.suffix or path.name.split('-')[0]}"
    return path.parent.name if path.parent.name in ("segments", "log") else path.name


def files_by_kind(drive):
    kinds = {}
    for path in sorted(drive.rglob("*")):
        if path.is_file() and path.stat().st_blocks > 0 and not path.name.startswith(IGNORED_NAMES):
            kinds.setdefault(kind_of(path.relative_to(drive)), []).append(path.relative_to(drive))
    return kinds


def written_blocks(path):
    """Offsets of the 4 KiB blocks that hold anything."""
    blocks, zeros = [], bytes(4096)
    with open(path, "rb") as file:
        offset = 0
        while block := file.read(1 << 20):
            for at in range(0, len(block), 4096):
                if block[at : at + 4096] != zeros[: len(block) - at]:
                    blocks.append(offset + at)
            offset += len(block)
    return blocks


def damage(path, generator):
    """Change one byte, or a whole block, of what was written. What was done; None when nothing was written."""
    blocks = written_blocks(path)
    if not blocks:
        return None
    offset = generator.choice(blocks)
    with open(path, "r+b") as file:
        file.seek(offset)
        block = bytearray(file.read(4096))
        if generator.random() < 0.75:
            at = generator.randrange(len(block))
            block[at] ^= 1 << generator.randrange(8)
            what = f"bit flipped at offset {offset + at}"
        else:
            block = bytearray(generator.randbytes(len(block)))
            what = f"block overwritten at offset {offset}"
        file.seek(offset)
        file.write(block)
    return what


def put_pattern(host):
    assert request(host, "PUT", "bucket").status == 200
    assert request(host, "PUT", "bucket", "key", body=PATTERN).status == 200


def find_bytes(drive, needle):
    """Segment file and offset of these bytes."""
    for path in sorted((drive / "segments").iterdir()):
        at = path.read_bytes().find(needle)
        if at >= 0:
            return path, at
    raise AssertionError("not in any segment")


def flip(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 0x40]))
