package auth_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/placement"
)

const long = "correct horse battery staple correct horse"

// mapWith returns a map with users, given as name and rules in turn. The rest of it is empty.
func mapWith(t *testing.T, epoch katakv.Epoch, users ...string) *placement.Map {
	t.Helper()
	m := &placement.Map{Epoch: epoch, FeatureLevel: katakv.MinFeatureLevel, TokenKey: bytes.Repeat([]byte{7}, placement.TokenKeyBytes)}
	for i := 0; i < len(users); i += 2 {
		var words [][]byte
		for word := range strings.SplitSeq(users[i+1], "|") {
			words = append(words, []byte(word))
		}
		u, err := access.New(users[i]).With(words)
		if err != nil {
			t.Fatal(err)
		}
		record := u.Record()
		record.Since, record.Changed = 1, epoch
		m.Users = append(m.Users, *record)
	}
	return m
}

// TestGuessersWait guesses by many connections: those of one address wait, and nobody else.
func TestGuessersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		d := auth.New(slog.New(slog.NewTextHandler(&log, nil)))
		users := d.Users(mapWith(t, 2, "alice", "on|>right", "bob", "on|>right"))
		guess := func(address, name, password string) (time.Duration, error) {
			begun := time.Now()
			_, err := d.SignIn(t.Context(), users, address, name, []byte(password))
			return time.Since(begun), err
		}
		for i := range 12 {
			took, err := guess(fmt.Sprintf("10.0.0.1:%d", 1000+i), "alice", fmt.Sprint(i, "wrong"))
			want := min(100*time.Millisecond<<max(i-3, 0), 2*time.Second)
			if i < 3 {
				want = 0
			}
			if !errors.Is(err, auth.ErrWrong) || took != want {
				t.Errorf("guess %d: got %v after %v, want %v", i, err, took, want)
			}
		}
		var group sync.WaitGroup
		for i := range 4 {
			group.Go(func() { _, _ = guess("10.0.0.1:2", "alice", fmt.Sprint(i, "also wrong")) })
		}
		synctest.Wait()
		for _, tt := range []struct {
			address, name string
			want          error
		}{
			{"10.0.0.1:3", "alice", auth.ErrBusy}, {"10.0.0.1:3", "bob", nil}, {"10.0.0.2:3", "alice", nil}, {"[2001:db8::1]:3", "alice", nil},
		} {
			if took, err := guess(tt.address, tt.name, "right"); !errors.Is(err, tt.want) || took != 0 {
				t.Errorf("%s from %s: got %v after %v, want %v", tt.name, tt.address, err, took, tt.want)
			}
		}
		group.Wait()
		if _, err := guess("10.0.0.1:3", "alice", "right"); err != nil {
			t.Errorf("once nobody waits: got %v", err)
		}
		if lines := strings.Count(log.String(), "\n"); lines != 1 || strings.Contains(log.String(), "wrong\"") || !strings.Contains(log.String(), "alice") {
			t.Errorf("the log has %d lines, want 1: %s", lines, &log)
		}
		time.Sleep(time.Hour)
		if took, _ := guess("10.0.0.1:3", "alice", "wrong"); took != 0 {
			t.Errorf("an hour later: got %v", took)
		}
	})
}

// TestManyGuessers has more addresses guess than are remembered.
func TestManyGuessers(t *testing.T) {
	d := auth.New(slog.New(slog.DiscardHandler))
	users := d.Users(mapWith(t, 2, "alice", "on|>right"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // nobody waits
	for i := range 30_000 {
		if _, err := d.SignIn(ctx, users, fmt.Sprintf("10.%d.%d.1:1", i>>8, i&255), "alice", []byte("wrong")); !errors.Is(err, auth.ErrWrong) {
			t.Fatal(err)
		}
	}
	if n := d.Sources(); n > 10_000 {
		t.Errorf("%d are remembered", n)
	}
}

func TestTokens(t *testing.T) {
	d, now := auth.New(slog.New(slog.DiscardHandler)), time.Unix(1000, 0)
	first := mapWith(t, 2, "alice", "on|>right", "bob", "on|>"+long, "carol", "on|>"+long+"!")
	users := d.Users(first)
	token := users.Token(users.Find("alice"), now.Add(time.Minute))
	if u := users.FromToken(token, now); u == nil || u.Name() != "alice" {
		t.Fatalf("got %v from %s", u, token)
	}
	other := mapWith(t, 3, "alice", "on|>right")
	other.TokenKey[0]++
	for what, u := range map[string]*access.User{
		"too late":             users.FromToken(token, now.Add(time.Minute)),
		"another user":         users.FromToken(strings.Replace(token, "YWxpY2U", "Ym9i", 1), now),
		"longer":               users.FromToken(strings.Replace(token, ".1060.", ".9060.", 1), now),
		"nonsense":             users.FromToken("kata1...", now),
		"another key":          auth.New(nil).Users(other).FromToken(token, now),
		"the user has changed": auth.New(nil).Users(mapWith(t, 3, "alice", "on|>right")).FromToken(token, now),
		"he is off":            auth.New(nil).Users(mapWith(t, 2, "alice", "off|>right")).FromToken(token, now),
		"no users":             auth.New(nil).Users(nil).FromToken(token, now),
	} {
		if u != nil {
			t.Errorf("%s: got %s", what, u.Name())
		}
	}
	if u, err := d.SignInByBearer(t.Context(), users, "10.0.0.1:1", []byte(long)); err != nil || u.Name() != "bob" {
		t.Errorf("got %v, %v", u, err)
	}
	shared := d.Users(mapWith(t, 4, "alice", "on|>"+long, "bob", "on|>"+long))
	for _, password := range []string{"right", long} { // one is short, and two users have the other one
		if u, err := d.SignInByBearer(t.Context(), shared, "10.0.0.1:1", []byte(password)); err == nil {
			t.Errorf("%s: got %s", password, u.Name())
		}
	}
}

// TestUsersAreKept compiles only who has changed.
func TestUsersAreKept(t *testing.T) {
	d := auth.New(nil)
	was := d.Users(mapWith(t, 2, "alice", "on", "bob", "on"))
	m := mapWith(t, 3, "alice", "off", "bob", "on")
	m.Users[1].Changed = 2
	now := d.Users(m)
	if now.Find("bob") != was.Find("bob") || now.Find("alice") == was.Find("alice") || !now.Find("alice").Off() {
		t.Error("not who has changed is new")
	}
	if d.Users(m) != now || now.Current(was.Find("alice")) != now.Find("alice") {
		t.Error("the same map has other users")
	}
	m = mapWith(t, 4, "alice", "on")
	m.Users[0].Since = 4 // another one of that name
	if u := d.Users(m).Current(was.Find("alice")); u != nil {
		t.Errorf("got %v", u)
	}
}
