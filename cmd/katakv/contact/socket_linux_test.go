package contact

import (
	"os"
	"reflect"
	"syscall"
	"testing"
)

func TestFindsOnlyItsInstance(t *testing.T) {
	instance, want := t.TempDir(), Details{Address: "/run/redis.sock", Password: []byte("not UTF-8: \xff")}
	if err := Offer(t.Context(), instance, want); err != nil {
		t.Fatal(err)
	}
	if got := Find(instance); !reflect.DeepEqual(got, &want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := Find(t.TempDir()); got != nil {
		t.Errorf("another instance: got %+v", got)
	}
}

func TestWhoMayKnow(t *testing.T) {
	const server = 999
	pid := int32(os.Getpid())
	for _, test := range []struct {
		name string
		peer *syscall.Ucred
		want bool
	}{
		{"root", &syscall.Ucred{Pid: pid}, true},
		{"the server's user", &syscall.Ucred{Pid: pid, Uid: server}, true},
		{"another user", &syscall.Ucred{Pid: pid, Uid: 1000}, false},
		{"root of another container", &syscall.Ucred{}, false},
		{"unknown", nil, false},
	} {
		if got := mayKnow(test.peer, server); got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}
