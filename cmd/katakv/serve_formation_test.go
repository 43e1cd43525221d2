package main

import (
	"os"
	"strings"
	"testing"
)

func TestFormationSettingsAreChecked(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--peers=127.0.0.1:2", "this node, 127.0.0.1:1, is not listed"},
		{"--peers=127.0.0.1:1,127.0.0.1:1", "listed twice"},
		{"--peers=127.0.0.1:1,", "has no port"},
		{"--join=127.0.0.1:2", "cannot be combined"},
		{"--peers= --initial-password-file=x", "requires --peers"},
		{"--peers= --initial-settings=shards=3", "requires --peers"},
		{"--initial-password-file=" + os.DevNull, "initial-password-file"},
		{"--initial-settings=shard=3", "shards, strong-reads"},
		{"--initial-settings=shards=many", "many"},
		{"--initial-settings=max-value-bytes=1GiB", "max-value-bytes"},
		{"--initial-settings=replicas=3", "initial-settings"},
	} {
		args := strings.Fields("serve --peer-listen=127.0.0.1:0 --cluster-listen=127.0.0.1:0 --plain-listen=127.0.0.1:0 " +
			"--http-listen=127.0.0.1:0 --advertise-peer=127.0.0.1:1 --peers=127.0.0.1:1 --stop-on-stdin-eof " + c.args)
		var stdout, stderr strings.Builder
		code := run(t.Context(), append(args, "--data", t.TempDir()), strings.NewReader(""), &stdout, &stderr)
		if code != exitSettings || !strings.Contains(stderr.String(), c.want) {
			t.Errorf("%s: got exit code %d and %q, want %q", c.args, code, &stderr, c.want)
		}
	}
}
