"""The encryption of MinIO's admin protocol, written independently of the server's."""

import ctypes
import hashlib
import os
import struct

from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

ARGON2_AES, ARGON2_CHACHA, PBKDF2_AES = range(3)
FRAGMENT = 16384


def _cipher(password: str, salt: bytes, suite: int) -> AESGCM | ChaCha20Poly1305:
    secret = password.encode()
    if suite == PBKDF2_AES:
        return AESGCM(hashlib.pbkdf2_hmac("sha256", secret, salt, 8192))
    key = ctypes.create_string_buffer(32)
    size = ctypes.c_size_t
    derive = ctypes.CDLL("libargon2.so.1").argon2id_hash_raw
    assert derive(1, 65536, 4, secret, size(len(secret)), salt, size(32), key, size(32)) == 0
    return AESGCM(key.raw) if suite == ARGON2_AES else ChaCha20Poly1305(key.raw)


def _stream(password: str, header: bytes, data: bytes, seals: bool) -> bytes:
    cipher = _cipher(password, header[:32], header[32])
    tag = cipher.encrypt(header[33:] + bytes(4), b"", b"")
    step = FRAGMENT if seals else FRAGMENT + 16
    pieces = [data[i : i + step] for i in range(0, len(data), step)] or [b""]
    return b"".join(
        (cipher.encrypt if seals else cipher.decrypt)(
            header[33:] + struct.pack("<I", number),
            piece,
            (b"\x80" if number == len(pieces) else b"\0") + tag,
        )
        for number, piece in enumerate(pieces, 1)
    )


def encrypt(password: str, data: bytes, suite: int = PBKDF2_AES) -> bytes:
    header = os.urandom(32) + bytes([suite]) + os.urandom(8)
    return header + _stream(password, header, data, True)


def decrypt(password: str, message: bytes) -> bytes:
    return _stream(password, message[:41], message[41:], False)
