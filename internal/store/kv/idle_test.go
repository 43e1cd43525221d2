package kv_test

import "testing"

func TestIdleTimeWithoutLimit(t *testing.T) {
	c := &cache{newLeader(t), noon}
	c.do(t, set("unused", "v"))
	c.machine.RecordLastUses(c.now)
	c.do(t, set("read", "v"), set("written", "v"))
	pass := func(seconds int64) {
		c.now += seconds*1000 + 100
		c.do(t, set("other", "v")) // the clock is in the log
	}
	idle := func(key string) int64 {
		reply := read(c.machine, c.engine, do("object", "idletime", key))
		if reply.Err != nil {
			t.Fatal(reply.Err)
		}
		return reply.Int
	}
	pass(100)
	read(c.machine, c.engine, get("read"))
	pass(20)
	c.do(t, set("written", "w"))
	pass(3)
	for key, want := range map[string]int64{"unused": 123, "read": 23, "written": 3} {
		if got := idle(key); got != want {
			t.Errorf("%s is idle for %d s, want %d", key, got, want)
		}
	}

	// Applications delete idle keys, so a use that was forgotten must not make a key look older.
	for _, key := range names("key", 30_000) {
		read(c.machine, c.engine, get(key))
	}
	pass(10)
	if got := idle("written"); got != 10 {
		t.Errorf("a forgotten key is idle for %d s, want the 10 s of the keys that displaced it", got)
	}
}
