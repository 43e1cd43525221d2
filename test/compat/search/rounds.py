"""What the Python programs share: see rounds.mjs."""

import hashlib
import os
import re
import select
import sys

URL = os.environ["KATAKV_URL"]
DIMS = 256


def embed(text, **_):
    vector = [0.0] * DIMS
    for word in re.findall(r"\w+", text.lower()):
        vector[hashlib.sha256(word.encode()).digest()[0]] += 1
    return vector


def equal(got, want, context=""):
    assert got == want, f"{context} got {got!r}, want {want!r}"


def repeat(*steps):
    while not select.select([sys.stdin], [], [], 0)[0]:
        for step in steps:
            step()
        print("round done", flush=True)
