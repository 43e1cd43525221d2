"""Puts awkward text into errors, names and keys, and then parses the server's reports."""

import re
import sys

import redis

host, port = sys.argv[1].rsplit(":", 1)
user = sys.argv[2] + "a=b,c"


def connect(**options):
    return redis.Redis(host=host, port=int(port), decode_responses=True, **options)


def fails(call, *args):
    try:
        call(*args)
    except redis.RedisError:
        return
    raise AssertionError(f"{args} succeeded")


admin = connect()
before = admin.info("stats")["total_error_replies"]
errors = ["used:17, allowed:10", "a,b=c d", "x\r\nrole:slave y", "x\u2028role:slave y", "#x y", "z" * 1000]
for message in errors:
    fails(admin.eval, "return redis.error_reply(ARGV[1])", 0, message)

admin.execute_command("ACL", "SETUSER", user, "on", ">secret", "+@all", "~allowed")
try:
    limited = connect(username=user, password="secret", client_name="job=1,try:2")
    fails(limited.get, "語" * 50)
    entry = admin.acl_log(1)[0]
    assert entry["username"] == user and entry["object"].startswith("語"), entry
    assert any(c["name"] == "job=1,try:2" and c["user"] == user for c in admin.client_list())
    assert any(line.startswith(f"user {user} on") for line in admin.acl_list())
finally:
    admin.acl_deluser(user)

info = admin.info("everything")
assert info["role"] == "master" and "__raw__" not in info, info
assert info["total_error_replies"] > before + len(errors), info
counts = {name: value for name, value in info.items() if name.startswith("errorstat_")}
assert "errorstat_used_17_" in counts, counts
# Older versions leave a single pair unparsed.
assert all(re.fullmatch(r"count=\d+|{'count': \d+}", str(value)) for value in counts.values()), counts
