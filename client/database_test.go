package client_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
)

// What is chosen for a call is part of its command, since calls share connections.
func TestDatabaseAndExpiryAreInTheCommand(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil).With(client.WithoutRequestID())
	f.on(func(_ int, command string) string {
		switch {
		case strings.Contains(command, "EXPIRE"), strings.Contains(command, "PERSIST"), strings.HasSuffix(command, "DBSIZE"):
			return ":1\r\n"
		case strings.Contains(command, "KATA SET"):
			return "*2\r\n:1\r\n" + bulk("4-0")
		case strings.Contains(command, "TRANSACTION"):
			return "*1\r\n+OK\r\n"
		case strings.Contains(command, "GET"):
			return bulk("v")
		}
		return ""
	})
	at := time.UnixMilli(1893456000001)
	for _, tt := range []struct {
		sent string
		do   func() error
	}{
		{"KATA IN 3 SET k v", func() error { return c.With(client.Database(3)).Set(t.Context(), "k", []byte("v")) }},
		{"SET k v", func() error { return c.With(client.Database(0)).Set(t.Context(), "k", []byte("v")) }},
		{"KATA IN 3 DBSIZE", func() error { _, err := c.With(client.Database(3)).Count(t.Context()); return err }},
		{"KATA IN 0 DBSIZE", func() error { _, err := c.Count(t.Context()); return err }},
		{"DBSIZE", func() error { _, err := c.Do(t.Context(), "DBSIZE"); return err }},
		{"KATA IN 3 DBSIZE", func() error { _, err := c.With(client.Database(3)).Do(t.Context(), "DBSIZE"); return err }},
		{"INFO", func() error { _, err := c.With(client.Database(3)).Do(t.Context(), "INFO"); return err }},
		{"SET k v PX 1500", func() error { return c.With(client.ExpireIn(1500*time.Millisecond)).Set(t.Context(), "k", []byte("v")) }},
		{"SET k v PX 1", func() error { return c.With(client.ExpireIn(1)).Set(t.Context(), "k", []byte("v")) }},
		{"SET k v PXAT 1893456000001", func() error { return c.With(client.ExpireAt(at)).Set(t.Context(), "k", []byte("v")) }},
		{"SET k v", func() error { return c.With(client.ExpireAt(time.Time{})).Set(t.Context(), "k", []byte("v")) }},
		{"SET k v GET KEEPTTL", func() error { _, err := c.With(client.KeepExpiry()).GetSet(t.Context(), "k", []byte("v")); return err }},
		{"KATA SET k v IF ABSENT PX 10000", func() error {
			_, err := c.With(client.ExpireIn(10*time.Second)).SetIf(t.Context(), "k", []byte("v"), client.IfAbsent())
			return err
		}},
		{"KATA TRANSACTION k 0 5 SET k v PX 10000", func() error {
			return c.With(client.ExpireIn(10*time.Second)).MSet(t.Context(), map[string][]byte{"k": []byte("v")})
		}},
		{"PEXPIRE k 1500", func() error { _, err := c.Expire(t.Context(), "k", 1500*time.Millisecond); return err }},
		{"PEXPIRE k -1", func() error { _, err := c.Expire(t.Context(), "k", 0); return err }},
		{"PEXPIREAT k 1893456000001", func() error { _, err := c.ExpireAt(t.Context(), "k", at); return err }},
		{"PERSIST k", func() error { _, err := c.Persist(t.Context(), "k"); return err }},
	} {
		if err := tt.do(); err != nil {
			t.Errorf("%s: %v", tt.sent, err)
		}
		if seen := f.take(); len(seen) != 1 || seen[0] != "0: "+tt.sent {
			t.Errorf("sent %q, want %q", seen, tt.sent)
		}
	}
	for want, do := range map[string]func() error{
		"there is no database 16: choose 0 to 15": func() error { return c.With(client.Database(16)).Set(t.Context(), "k", nil) },
		"there is no database -1: choose 0 to 15": func() error { _, err := c.With(client.Database(-1)).Count(t.Context()); return err },
		"use Persist to remove a TTL":             func() error { _, err := c.ExpireAt(t.Context(), "k", time.Time{}); return err },
		"use Transact":                            func() error { _, err := c.Do(t.Context(), "MULTI"); return err },
		"choose with Database":                    func() error { _, err := c.Do(t.Context(), "KATA", "IN", 3, "GET", "k"); return err },
	} {
		if err := do(); !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if seen := f.take(); len(seen) > 0 {
		t.Errorf("sent %q", seen)
	}
}

// A plain port may have a database 0 of its own, which is meant unless another one is chosen.
func TestDatabaseZeroOfPlainPorts(t *testing.T) {
	f := startScripted(t, 1, true)
	c := f.open(nil)
	f.on(func(_ int, command string) string {
		if strings.HasSuffix(command, "DBSIZE") {
			return ":1\r\n"
		}
		return bulk("v")
	})
	for _, c := range []client.Commands{c.Commands, c.With(client.Database(0))} {
		_, err1 := c.Get(t.Context(), "k")
		_, err2 := c.Count(t.Context())
		if err := errors.Join(err1, err2); err != nil {
			t.Error(err)
		}
	}
	if seen := f.take(); !slices.Equal(seen, []string{"0: GET k", "0: DBSIZE", "0: KATA IN 0 GET k", "0: KATA IN 0 DBSIZE"}) {
		t.Errorf("sent %q", seen)
	}
}

func TestRecordHasItsExpiry(t *testing.T) {
	f := startScripted(t, 1, false)
	c := f.open(nil)
	f.on(func(int, string) string { return "*3\r\n" + bulk("4-0") + bulk("v") + ":1893456000001\r\n" })
	if record, err := c.GetRecord(t.Context(), "k"); err != nil || record.ExpiresAt.UnixMilli() != 1893456000001 {
		t.Errorf("got %+v, %v", record, err)
	}
}

// A listing goes on at another node where one failed, and ends with an error or when nobody wants more.
func TestKeysGoOn(t *testing.T) {
	f := startScripted(t, 2, false)
	c := f.open(nil)
	page := func(cursor string, keys ...string) string {
		answer := "*2\r\n" + bulk(cursor) + fmt.Sprintf("*%d\r\n", len(keys))
		for _, key := range keys {
			answer += bulk(key)
		}
		return answer
	}
	f.on(inSequence("KATA IN 0 SCAN", page("7", "a", ""), hangUp, "-TRYAGAIN full\r\n", page("9"), page("0", "\xff")))
	var keys []string
	for key, err := range c.Keys(t.Context(), "*") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
	}
	if !slices.Equal(keys, []string{"a", "", "\xff"}) {
		t.Errorf("got %q", keys)
	}
	seen := f.take()
	for i, cursor := range []string{"0", "7", "7", "7", "9"} {
		if i >= len(seen) || !strings.HasSuffix(seen[i], "KATA IN 0 SCAN "+cursor+" MATCH * COUNT 1000") {
			t.Fatalf("sent %q", seen)
		}
	}
	f.on(inSequence("KATA IN 0 SCAN", page("7", "a", "b"), "-ERR invalid cursor\r\n"))
	var last error
	for _, last = range c.Keys(t.Context(), "*") {
	}
	if !errors.Is(last, client.ErrNotApplied) {
		t.Errorf("got %v", last)
	}
	f.take()
	f.on(inSequence("KATA IN 0 SCAN", page("7", "a", "b")))
	for _, last = range c.Keys(t.Context(), "*") {
		break
	}
	if seen := f.take(); len(seen) != 1 || last != nil {
		t.Errorf("sent %q, got %v", seen, last)
	}
}
