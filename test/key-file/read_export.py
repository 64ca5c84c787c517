"""Reads a key file from standard input with the named parser, and prints its entries as `KEY=VALUE` in hexadecimal."""

import base64
import json
import sys

import yaml

BINARY_MARK = "!!binary "


def encode_yaml(scalar: object) -> bytes:
    """Returns the bytes of a scalar. An export has no types other than these."""
    if isinstance(scalar, bytes):
        return scalar
    if isinstance(scalar, int):
        return json.dumps(scalar).encode()
    if isinstance(scalar, str):
        return scalar.encode()
    raise TypeError(f"unexpected {scalar!r}")


def encode_json(text: str) -> bytes:
    if text.startswith(BINARY_MARK):
        return base64.b64decode(text.removeprefix(BINARY_MARK))
    return text.encode()


def main() -> None:
    parser = sys.argv[1]
    contents = sys.stdin.buffer.read()
    if parser == "json":
        entries = [(encode_json(key), encode_json(value)) for key, value in json.loads(contents).items()]
    else:
        mapping = yaml.load(contents, getattr(yaml, parser))
        entries = [(encode_yaml(key), encode_yaml(value)) for key, value in mapping.items()]
    print("\n".join(f"{key.hex()}={value.hex()}" for key, value in entries))


if __name__ == "__main__":
    main()
