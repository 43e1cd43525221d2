package placement_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// change is a change of one user, who may do nothing or has a password.
func change(name string, seen katakv.Epoch, u *placement.User) placement.Change {
	if u != nil {
		u.Rules = [][]byte{[]byte("-@all")}
	}
	return placement.Change{ChangeUsers: &placement.ChangeUsers{Users: []placement.UserChange{{Name: name, Seen: seen, User: u}}}}
}

func TestUsersChange(t *testing.T) {
	m := newMap(t, 3, 4, 3)
	m = mustApply(t, m, change("bob", 0, &placement.User{}))
	m = mustApply(t, m, change("alice", 0, &placement.User{Off: true}))
	bob := m.User("bob")
	if len(m.Users) != 2 || m.Users[0].Name != "alice" || bob.Since != m.Epoch-1 || bob.Changed != m.Epoch-1 || m.User("carol") != nil {
		t.Fatalf("got %+v at epoch %d", m.Users, m.Epoch)
	}
	if _, err := m.Apply(change("bob", bob.Changed, &placement.User{})); !errors.Is(err, placement.ErrNoChange) {
		t.Errorf("the same again: got %v", err)
	}
	secret := strings.Repeat("ab", 32)
	step := change("bob", bob.Changed, &placement.User{Passwords: []string{secret}})
	next := mustApply(t, m, step)
	if now := next.User("bob"); now.Since != bob.Since || now.Changed != next.Epoch || len(bob.Passwords) != 0 {
		t.Errorf("got %+v after %+v", now, bob)
	}
	if strings.Contains(step.String(), secret) {
		t.Errorf("%v tells a password", step)
	}
	wantRefused(t, next, change("bob", bob.Changed, nil), placement.ErrUserChanged.Error())
	wantRefused(t, next, change("bob", 0, &placement.User{}), placement.ErrUserChanged.Error())
	next = mustApply(t, next, change("bob", next.User("bob").Changed, nil))
	if again, err := placement.Decode(next.Encode()); err != nil || len(again.Users) != 1 || !again.Users[0].Off {
		t.Errorf("got %+v, %v", again, err)
	}
	for want, c := range map[string]placement.Change{
		"no spaces":       change("a b", 0, &placement.User{}),
		"1 to 128 bytes":  change("", 0, &placement.User{}),
		"not stored as a": change("a", 0, &placement.User{Passwords: []string{"plain"}}),
	} {
		wantRefused(t, m, c, want)
	}
}
