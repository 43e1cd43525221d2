package auth_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
)

// fakeCluster commits changes, and records the epochs that were awaited.
type fakeCluster struct {
	local       *placement.Map
	undone      bool  // another client reverts the change before the local node sees it
	unconfirmed error // the result of AwaitEpoch
	awaited     []katakv.Epoch

	failures []katakv.Code // of the first proposals
	lost     bool          // a proposal has failed with UNKNOWN
}

func (c *fakeCluster) Topology() *router.Topology { return &router.Topology{Map: c.local} }

func (c *fakeCluster) Run(_ context.Context, batch router.Batch) {
	change, err := placement.DecodeChange(batch.Calls[0].Operation.Args[1])
	if change.RaiseFeatureLevel != nil { // a barrier
		batch.Calls[0].Reply = command.IntReply(int64(c.local.Epoch))
		return
	}
	if c.lost && change.Epoch != c.local.Epoch {
		panic("a change that may have been applied is repeated without its epoch")
	}
	if len(c.failures) > 0 {
		code := c.failures[0]
		c.failures, c.lost = c.failures[1:], code == katakv.CodeUnknown
		batch.Calls[0].Reply = command.ErrorReply(katakv.Errorf(code, "failed"))
		if code == katakv.CodeOvertaken {
			c.advance(1)
		}
		return
	}
	batch.Calls[0].Reply = command.IntReply(int64(c.local.Epoch + 1))
	if c.undone {
		c.advance(2)
	} else if err == nil {
		c.local, err = c.local.Apply(change)
	}
	if err != nil {
		panic(err)
	}
}

func (c *fakeCluster) advance(epochs katakv.Epoch) {
	next := *c.local
	next.Epoch += epochs
	c.local = &next
}

func (c *fakeCluster) AwaitEpoch(_ context.Context, epoch katakv.Epoch) error {
	c.awaited = append(c.awaited, epoch)
	return c.unconfirmed
}

func TestChangeAwaitsAllNodes(t *testing.T) {
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 1, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	m.FeatureLevel = katakv.MinFeatureLevel
	add := []placement.UserChange{{Name: "alice", User: &placement.User{Rules: [][]byte{[]byte("-@all")}}}}
	late := katakv.Errorf(katakv.CodeUnknown, "n3 is late")
	for _, test := range []struct {
		name    string
		cluster fakeCluster
		changes []placement.UserChange
		awaited []katakv.Epoch
		unknown bool
	}{
		{"all confirm", fakeCluster{}, add, []katakv.Epoch{m.Epoch + 1}, false},
		{"another node is late", fakeCluster{unconfirmed: late}, add, []katakv.Epoch{m.Epoch + 1}, true},
		{"a retry changes nothing", fakeCluster{unconfirmed: late}, nil, []katakv.Epoch{m.Epoch}, true},
		{"undone at once", fakeCluster{undone: true}, add, []katakv.Epoch{m.Epoch + 1}, false},
		{"leader lost", fakeCluster{failures: []katakv.Code{katakv.CodeUnknown}}, add, []katakv.Epoch{m.Epoch + 1}, false},
		{"leader lost, then refused", fakeCluster{failures: []katakv.Code{katakv.CodeUnknown, katakv.CodeClusterDown}}, add, nil, true},
		{"contention", fakeCluster{failures: slices.Repeat([]katakv.Code{katakv.CodeOvertaken}, 25)}, add, []katakv.Epoch{m.Epoch + 26}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &test.cluster
				c.local = m
				err := auth.New(slog.New(slog.DiscardHandler)).Change(t.Context(), c,
					func(*auth.Users) ([]placement.UserChange, error) { return test.changes, nil })
				coded, ok := errors.AsType[*katakv.Error](err)
				if unknown := ok && coded.Code == katakv.CodeUnknown; unknown != test.unknown || !unknown && err != nil {
					t.Errorf("got error %v, want UNKNOWN: %v", err, test.unknown)
				}
				if !slices.Equal(c.awaited, test.awaited) {
					t.Errorf("got waits for epochs %v, want %v", c.awaited, test.awaited)
				}
			})
		})
	}
}

// racingCluster is a meta shard on which a rival's change commits between the plan and the proposal of another.
type racingCluster struct {
	fakeCluster
	rival func()
}

func (c *racingCluster) Run(_ context.Context, batch router.Batch) {
	change, _ := placement.DecodeChange(batch.Calls[0].Operation.Args[1])
	if rival := c.rival; rival != nil && change.ChangeUsers != nil {
		c.rival = nil
		rival()
	}
	if next, err := c.local.Apply(change); err == nil {
		c.local = next
	} else if !errors.Is(err, placement.ErrNoChange) {
		batch.Calls[0].Reply = command.ErrorReply(c.local.Refusal(err))
		return
	}
	batch.Calls[0].Reply = command.IntReply(int64(c.local.Epoch))
}

func TestChangeIsCheckedOnCurrentMap(t *testing.T) {
	m, err := placement.Bootstrap(1, make([]placement.Node, 3), 1, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	m.FeatureLevel = katakv.MinFeatureLevel
	c, a := &racingCluster{fakeCluster: fakeCluster{local: m}}, auth.New(slog.New(slog.DiscardHandler))
	set := func(name, rules, refusal string) {
		t.Helper()
		err := a.Change(t.Context(), c, auth.SetUser(name, bytes.Fields([]byte(rules))))
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("ACL SETUSER %s %s: got %v, want %q", name, rules, err, refusal)
		}
	}
	set("admin", "on >secret +@all -@array", "")
	c.rival = func() { set("default", "off", "") }
	set("admin", "off", "no user who can manage users")
}
