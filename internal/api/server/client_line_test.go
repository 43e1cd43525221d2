package server_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/require"
)

// fieldsOf returns the fields of a line of CLIENT LIST, and their names in order.
func fieldsOf(line string) (fields map[string]string, names []string) {
	fields = map[string]string{}
	for word := range strings.FieldsSeq(line) {
		name, value, _ := strings.Cut(word, "=")
		fields[name], names = value, append(names, name)
	}
	return fields, names
}

// TestClientListAsRedis compares the names of the fields and their order.
func TestClientListAsRedis(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	_, want := fieldsOf(string(connect(t, require.Redis(t)).value("CLIENT", "INFO").Bytes))
	_, got := fieldsOf(string(connect(t, n.address()).value("CLIENT", "INFO").Bytes))
	newer := regexp.MustCompile(` (watch|lib-name|lib-ver)\b`) // than Redis 7.0
	text := func(names []string) string { return newer.ReplaceAllString(strings.Join(names, " "), "") }
	if text(got) != text(want) {
		t.Errorf("got  %s\nwant %s", text(got), text(want))
	}
}

func TestClientInfo(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	observer := connect(t, n.address())
	id := c.do("CLIENT", "ID")[1:]
	for _, tt := range []struct{ line, want string }{
		{"CLIENT SETNAME app", "name=app flags=N multi=-1 watch=0 multi-mem=0 redir=-1 resp=2 events=r omem=0"},
		{"HELLO 3", "resp=3"},
		{"WATCH a", "watch=1 multi=-1"},
		{"MULTI", "flags=x multi=0"},
		{"SET a 1", "multi=1 cmd=set"},
		{"DISCARD", "flags=N multi=-1 watch=0 multi-mem=0"},
		{"CLIENT TRACKING ON BCAST", "flags=tB redir=0"},
		{"CLIENT TRACKING OFF", "flags=N redir=-1"},
		{"SELECT 3", "db=3"},
	} {
		c.do(strings.Fields(tt.line)...)
		got, _ := fieldsOf(string(observer.value("CLIENT", "LIST", "ID", id).Bytes))
		want, _ := fieldsOf(tt.want)
		for name, value := range want {
			if got[name] != value {
				t.Errorf("after %s: %s is %q, want %q", tt.line, name, got[name], value)
			}
		}
		if got["fd"] == "-1" || got["tot-mem"] == "0" {
			t.Errorf("after %s: got %v", tt.line, got)
		}
	}
	c.send("*2\r\n$3\r\nGET\r\n$100\r\nhalf")
	require.Eventually(t, time.Minute, func() error {
		if got, _ := fieldsOf(string(observer.value("CLIENT", "LIST", "ID", id).Bytes)); got["qbuf"] == "0" {
			return errors.New("what is there of a command is not shown")
		}
		return nil
	})
}
