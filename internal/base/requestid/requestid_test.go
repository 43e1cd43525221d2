package requestid_test

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/base/requestid"
)

const client = "0sQ0fY2FD3Jw8mVx"

func TestParse(t *testing.T) {
	for id, want := range map[string]uint64{
		"~seq~" + client + "~17":                   17,
		"~seq~" + client + "~9999999999999999999":  9999999999999999999,
		"~seq~" + client + "~18446744073709551617": 0,
		"~seq~" + client + "~017":                  0,
		"~seq~" + client + "~0":                    0,
		"~seq~" + client + "~+1":                   0,
		"~seq~" + client + "~1~2":                  0,
		"~seq~" + client + "~":                     0,
		"~seq~" + client:                           0,
		"~seq~order~17":                            0,
		"~seq~" + strings.Repeat("n", 65) + "~1":   0,
		client + "-17":                             0,
	} {
		name, number, ok := requestid.Parse([]byte(id))
		if ok != (want != 0) || number != want || ok && string(name) != client {
			t.Errorf("%s: got %q, %d, %v, want number %d", id, name, number, ok, want)
		}
	}
}

func TestPool(t *testing.T) {
	pool := requestid.NewPool(client)
	acquire := func(want string) requestid.ID {
		t.Helper()
		id := pool.Acquire()
		if want = "~seq~" + client + want; id.String() != want {
			t.Fatalf("got %s, want %s", id, want)
		}
		return id
	}
	stuck := acquire("1~1")
	pool.Release(acquire("2~1"))
	pool.Release(acquire("2~2"))
	pool.Release(stuck)
	acquire("1~2")
	acquire("2~3")
	acquire("3~1")
	if _, _, ok := requestid.Parse([]byte(stuck.Detached())); ok {
		t.Errorf("%s belongs to a sequence", stuck.Detached())
	}
}
