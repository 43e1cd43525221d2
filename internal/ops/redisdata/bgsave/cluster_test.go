package bgsave

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/redisdata/redisfiles"
)

// fakeMember is a node whose id is its position in all, plus one.
type fakeMember struct {
	id      katakv.NodeID
	all     []*fakeMember
	cluster atomic.Pointer[Cluster]
	host    *fakeHost
	// answer, unless nil, replaces the member's saver for the others.
	answer atomic.Pointer[func() *Report]
}

func (m *fakeMember) Nodes() (self katakv.NodeID, others []katakv.NodeID) {
	for _, other := range m.all {
		if other != m {
			others = append(others, other.id)
		}
	}
	return m.id, others
}

func (m *fakeMember) Ask(_ context.Context, node katakv.NodeID, request Request) *Report {
	other := m.all[node-1]
	answer := other.answer.Load()
	if answer != nil {
		return (*answer)()
	}
	return new(other.cluster.Load().Answer(request))
}

func (m *fakeMember) answerWith(report *Report) {
	m.answer.Store(new(func() *Report { return report }))
}

// start begins a new process, whose RDB file is older the higher its id is.
func (m *fakeMember) start(t *testing.T) {
	m.host = &fakeHost{results: make(chan error, 1)}
	s := New(Schedule{}, slog.New(slog.DiscardHandler))
	s.Start(m.host, nil, time.Now().Add(-time.Duration(m.id)*time.Hour), redisfiles.Selection{})
	t.Cleanup(s.cancelAll)
	m.cluster.Store(NewCluster(s, m))
}

func alone(s *Saver) *Cluster { return NewCluster(s, &fakeMember{id: 1}) }

func startMembers(t *testing.T, count int) []*fakeMember {
	all := make([]*fakeMember, count)
	for i := range all {
		all[i] = &fakeMember{id: katakv.NodeID(i + 1), all: all}
		all[i].start(t)
	}
	return all
}

// settle lets all polls and their timeouts pass.
func settle() {
	time.Sleep(2 * memberPatience)
	synctest.Wait()
}

func TestSaveWaitsForAllMembers(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(t *testing.T, last *fakeMember)
		want string
	}{
		"success":   {func(_ *testing.T, m *fakeMember) { m.host.end(nil) }, "<nil>"},
		"a failure": {func(_ *testing.T, m *fakeMember) { m.host.end(errors.New("no space")) }, "n3 are outdated: no space"},
		"a crash":   {func(_ *testing.T, m *fakeMember) { m.answerWith(nil) }, "n3 are outdated: it does not answer"},
		"a restart": {func(t *testing.T, m *fakeMember) { m.start(t) }, "n3 are outdated: it was restarted"},
	} {
		synctest.Test(t, func(t *testing.T) {
			all, result := startMembers(t, 3), make(chan error, 1)
			go func() { result <- all[1].cluster.Load().Save(t.Context()) }()
			all[0].host.end(nil)
			all[1].host.end(nil)
			settle()
			if len(result) > 0 {
				t.Fatalf("%s: SAVE has returned %v before the last member has saved", name, <-result)
			}
			test.end(t, all[2])
			got := fmt.Sprint(<-result)
			if !strings.Contains(got, test.want) {
				t.Errorf("%s: got %s, want %s", name, got, test.want)
			}
		})
	}
}

func TestSaveWithOtherKindsOfMembers(t *testing.T) {
	for role, want := range map[Role]string{
		RoleNoFiles: "<nil>", roleUnknown: "finish the upgrade", roleNotServing: "starting or stopping",
	} {
		synctest.Test(t, func(t *testing.T) {
			all := startMembers(t, 2)
			all[0].answerWith(&Report{Role: role})
			close(all[1].host.results)
			c := all[1].cluster.Load()
			got := fmt.Sprint(c.Save(t.Context()))
			advanced := time.Since(c.Status(t.Context()).Saved) < time.Minute
			if !strings.Contains(got, want) || c.Local.Status().Saves != 1 || advanced != (role == RoleNoFiles) {
				t.Errorf("role %d: got %s and %+v, want %s", role, got, c.Status(t.Context()), want)
			}
		})
	}
}

// TestLastSaveChangesWithTheLastMember polls each member, as a script does through a shared name. The member with the
// oldest file saves first.
func TestLastSaveChangesWithTheLastMember(t *testing.T) {
	for name, test := range map[string]struct {
		end       func(t *testing.T, last *fakeMember)
		succeeded bool
	}{
		"success":   {func(_ *testing.T, m *fakeMember) { m.host.end(nil) }, true},
		"a failure": {func(_ *testing.T, m *fakeMember) { m.host.end(errors.New("no space")) }, false},
		"a crash":   {func(_ *testing.T, m *fakeMember) { m.answerWith(nil) }, false},
		"a restart": {func(t *testing.T, m *fakeMember) { m.start(t) }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			all := startMembers(t, 3)
			before := all[0].cluster.Load().Status(t.Context()).Saved
			want := func(saving, changed, failed bool) {
				settle()
				for _, m := range all {
					s := m.cluster.Load().Status(t.Context())
					isUp := m.answer.Load() == nil
					if isUp && (s.Saving != saving || s.Saved.Equal(before) == changed || (s.Err != nil) != failed) {
						t.Errorf("%s: node %v has %+v after %v", name, m.id, s, before)
					}
				}
			}
			want(false, false, false)
			_, err := all[1].cluster.Load().Background(t.Context(), false)
			if err != nil {
				t.Fatal(err)
			}
			all[2].host.end(nil)
			all[1].host.end(nil)
			want(true, false, false)
			test.end(t, all[0])
			want(false, test.succeeded, !test.succeeded)
		})
	}
}

// TestLastSaveOutlivesAMember reads LASTSAVE on one member, and after a crash on the others, which have not heard of
// the last snapshot from the crashed one. A script would take any other time for the success of its BGSAVE.
func TestLastSaveOutlivesAMember(t *testing.T) {
	for asked := range 3 {
		synctest.Test(t, func(t *testing.T) {
			all := startMembers(t, 3)
			for _, m := range all {
				m.cluster.Load().Status(t.Context())
				close(m.host.results)
			}
			err := all[0].cluster.Load().Save(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			before := all[asked].cluster.Load().Status(t.Context()).Saved
			all[0].answerWith(nil)
			_, err = all[1].cluster.Load().Background(t.Context(), false)
			if err == nil {
				t.Fatal("BGSAVE has succeeded without a member")
			}
			settle()
			for _, m := range all[1:] {
				got := m.cluster.Load().Status(t.Context()).Saved
				if !got.Equal(before) {
					t.Errorf("node %v has %v, after node %d had %v", m.id, got, asked+1, before)
				}
			}
		})
	}
}

func TestMembersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := startMembers(t, maxSavingMembers+1)
		_, err := all[0].cluster.Load().Background(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		turns := make(chan katakv.NodeID, len(all))
		for _, m := range all {
			go func() {
				m.cluster.Load().AwaitTurn(t.Context())
				turns <- m.id
			}()
		}
		settle()
		atOnce := len(turns)
		all[1].host.end(nil)
		settle()
		if atOnce != maxSavingMembers || len(turns) != len(all) {
			t.Errorf("%d members have begun at once, and %d after one has ended", atOnce, len(turns))
		}
	})
}
