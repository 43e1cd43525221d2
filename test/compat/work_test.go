package compat

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"
)

// typicalWork is what must come of an application's work, whatever client it uses.
func typicalWork(t *testing.T, a app, prefix string) {
	// Sessions hold any bytes, and live for a while after they were last used.
	for name, data := range map[string][]byte{
		"text": []byte(`{"user":"Alice"}`), "binary \x00\xff\r\n": []byte("\x00\xff\r\n$-1\r\n"), "empty": {}, "large": bytes.Repeat([]byte("\x00 MiB \xff\n"), 1<<17),
	} {
		key := prefix + "session:" + name
		if err := a.Save(key, data, time.Hour); err != nil {
			t.Fatalf("session %q: %v", name, err)
		}
		gives(t, "session "+name, data)(a.Load(key, time.Hour))
		eventually(t, "session "+name+" ends", nil, func() ([]byte, error) { return a.Load(key, time.Millisecond) })
	}

	// A cache computes once, until the key expires. What is written is there for the next read, also of a replica.
	for i := range 50 {
		key := fmt.Sprint(prefix, "cache:", i)
		gives(t, "what was computed", []byte("old"))(a.Fetch(key, time.Hour, []byte("old")))
		gives(t, "what is cached", []byte("old"))(a.Fetch(key, time.Hour, []byte("new")))
	}
	gives(t, "what was computed", []byte("old"))(a.Fetch(prefix+"brief", time.Millisecond, []byte("old")))
	eventually(t, "the cache forgets", []byte("new"), func() ([]byte, error) { return a.Fetch(prefix+"brief", time.Hour, []byte("new")) })

	// A rate limiter says no until its window is over.
	for i := range 5 {
		gives(t, fmt.Sprint("request ", i), i < 3)(a.Allow(prefix+"rate", 3, time.Hour))
	}
	gives(t, "the first request", true)(a.Allow(prefix+"rate:brief", 1, time.Millisecond))
	eventually(t, "the window ends", true, func() (bool, error) { return a.Allow(prefix+"rate:brief", 1, time.Millisecond) })

	// Counters lie on all nodes, and a scan finds each.
	keys, ones, twos := make([]string, 100), make([]int, 100), make([]int, 100)
	for i := range keys {
		keys[i], ones[i], twos[i] = fmt.Sprintf("%scounter:%02d", prefix, i), 1, 2
	}
	gives(t, "counters", ones)(a.Count(keys...))
	gives(t, "counters", twos)(a.Count(keys...))
	found, err := a.Find(prefix + "counter:")
	slices.Sort(found)
	gives(t, "scan", keys)(slices.Compact(found), err)
}

// typicalLock is a lock that expires, and that only its holder releases.
func typicalLock(t *testing.T, a app, key string) {
	old, err := a.Lock(key, time.Millisecond)
	if err != nil || old == nil {
		t.Fatalf("a free lock: got %q, %v", old, err)
	}
	var token []byte
	eventually(t, "the lock expires", true, func() (bool, error) {
		token, err = a.Lock(key, time.Hour)
		return token != nil, err
	})
	gives[[]byte](t, "a lock that is held", nil)(a.Lock(key, time.Hour))
	gives(t, "release by who held it before", false)(a.Unlock(key, old))
	gives[[]byte](t, "a lock that is still held", nil)(a.Lock(key, time.Hour))
	gives(t, "release", true)(a.Unlock(key, token))
	gives(t, "release of no lock", false)(a.Unlock(key, token))
}

// gives returns a function that compares a result with what it must be.
func gives[T any](t *testing.T, what string, want T) func(T, error) {
	return func(got T, err error) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %.100q, %v, want %.100q", what, fmt.Sprint(got), err, fmt.Sprint(want))
		}
	}
}

// eventually repeats what depends on time until it gives what it must.
func eventually[T any](t *testing.T, what string, want T, do func() (T, error)) {
	t.Helper()
	var got T
	var err error
	holdsWithin(time.Minute, func() bool {
		got, err = do()
		return err != nil || reflect.DeepEqual(got, want)
	})
	gives(t, what, want)(got, err)
}
