package kv_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/rdb"
)

// During an upgrade older nodes apply the same entries: a stream would stop them, whichever command writes it.
func TestNoStreamsBelowTheirFeatureLevel(t *testing.T) {
	l := newLeader(t)
	data, _ := l.propose(t, noon, do("xadd", "s", "1-0", "a", "b"))
	l.apply(t, data)
	payload := read(l.machine, l.engine, do("dump", "s")).Bulk
	l.evaluator.Settings().FeatureLevel = 7
	for name, op := range map[string]command.Operation{
		"a script": do("eval", "return redis.call('xadd', KEYS[1], '*', 'a', 'b')", "1", "t"),
		"RESTORE":  do("restore", "t", "0", string(payload)),
	} {
		data, replies := l.propose(t, noon, op)
		if data != nil || !strings.Contains(replies, "needs feature level 8") {
			t.Errorf("%s: got %s and an entry of %d bytes", name, replies, len(data))
		}
	}
	if data, replies := l.propose(t, noon, do("sadd", "t", "a")); data == nil {
		t.Errorf("a set: got %s and no entry", replies)
	}
}

func TestNoDocumentsBelowTheirFeatureLevel(t *testing.T) {
	l := newLeader(t)
	l.evaluator.Settings().FeatureLevel = 11
	payload := string(new(rdb.Encoder).Module("ReJSON-RL", 3, []byte("1")).Payload())
	for _, call := range [][]string{{"json.set", "k", "$", "1"}, {"restore", "k", "0", payload}} {
		args := append([]string{"return redis.pcall(unpack(ARGV))", "1", "k"}, call...)
		if data, replies := l.propose(t, noon, do("eval", args...)); data != nil || !strings.Contains(replies, "needs feature level 12") {
			t.Errorf("%s: got %s and an entry of %d bytes", call[0], replies, len(data))
		}
	}
}

// Scripts must not give a stream state that older nodes cannot read.
func TestNoExtendedStreamsBelowTheirFeatureLevel(t *testing.T) {
	l := newLeader(t)
	l.evaluator.Settings().FeatureLevel = 11 - 1
	data, _ := l.propose(t, noon, do("xadd", "s", "1-0", "a", "b"), do("xgroup|create", "s", "g", "0"))
	l.apply(t, data)
	for _, call := range []string{"xadd s IDMP p i * a b", "xcfgset s IDMP-MAXSIZE 5", "xnack s g FAIL IDS 1 1-0 FORCE"} {
		args := append([]string{"return redis.pcall(unpack(ARGV))", "1", "s"}, strings.Fields(call)...)
		if data, replies := l.propose(t, noon, do("eval", args...)); data != nil || !strings.Contains(replies, "needs feature level 11") {
			t.Errorf("%s: got %s and an entry of %d bytes", call, replies, len(data))
		}
	}
}

// An older leader may have to apply the transaction participant that this one accepts, and would skip the RESTORE.
func TestNoTemplateHashesBelowTheirFeatureLevel(t *testing.T) {
	l := newLeader(t)
	// A hash with the field a and the value x, then the RDB version and the checksum.
	restore := do("restore", "h", "0", "\x1f\x01\x01\x01a\x01x"+"\x0f\x00"+"\x7c\x0b\xb3\xc7\xe8\xb2\x0a\x32")
	l.evaluator.Settings().FeatureLevel = 12 - 1
	if data, replies := l.propose(t, noon, restore); data != nil || !strings.Contains(replies, "needs feature level 12") {
		t.Fatalf("got %s and an entry of %d bytes", replies, len(data))
	}
	l.evaluator.Settings().FeatureLevel = 12
	if _, replies := l.propose(t, noon, restore, do("hlen", "h")); replies != "OK; 1; " {
		t.Errorf("at level 12: got %s", replies)
	}
}
