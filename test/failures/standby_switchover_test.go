package failures_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/test/harness"
)

// TestSwitchover exchanges the roles under the shared workload, and back again after an interrupted attempt.
func TestSwitchover(t *testing.T) {
	t.Parallel()
	a, b := startRegion(t, 1, 3, 0), startRegion(t, 3, 2, 0)
	wantRefused := func(r region, words string, args ...string) {
		t.Helper()
		harness.WantFailure(t, 1, words, append(args, "--addr", r.Nodes[0].HTTP)...)
	}
	harness.LoadWorkload(t, a.plain())
	harness.Do(t, harness.Dial(t, a.plain()), "ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all")
	wantRefused(a, "not a standby", "promote")
	wantRefused(a, "not a standby", "switchover")
	wantRefused(a, "cannot follow itself", "demote", a.link.URL)
	wantRefused(a, "was not promoted from this one", "demote", b.link.URL)
	wantRefused(b, "is an HTTP port", "set", "follow=katakv://"+a.Nodes[0].HTTP)
	b.insist(t, "set", "follow="+a.link.URL)
	wantRefused(b, "no consistent snapshot", "promote")
	a.insist(t, "set", "feed=true")
	awaitFollowed(t, b.Cluster, time.Now())
	wantRefused(a, "still the standby", "demote", b.link.URL, "--force")
	wantRefused(b, "accepts writes again", "switchover", "--max-pause=1ns")

	unblocked := make(chan error, 2)
	for _, command := range [][]any{{"BLPOP", "idle1", "idle2", 0}, {"BLMOVE", "idle1", "idle2", "LEFT", "LEFT", 0}} {
		conn := harness.Dial(t, a.plain())
		go func() {
			_, err := conn.Do(t.Context(), command...)
			unblocked <- err
		}()
	}
	w := harness.StartWorkload(t, a.plain())
	w.Advance(t)
	w.ExpectClosed()
	checkTicks := startTicks(t, a.plain(), "ticks")
	t.Log(b.insist(t, "switchover", "--follow", b.link.URL))
	harness.CheckWorkload(t, b.plain(), w.Stop())
	checkTicks(b.plain(), time.Now())
	for range cap(unblocked) {
		select {
		case err := <-unblocked:
			if err == nil || !strings.Contains(err.Error(), "READONLY") {
				t.Errorf("a blocked client got %v, want READONLY", err)
			}
		case <-time.After(harness.Patience):
			t.Fatal("a client is still blocked on the old primary")
		}
	}
	if sent := b.link.Bytes.Load(); sent > 200<<10 {
		t.Errorf("the new primary has sent %d bytes, as for a base copy", sent)
	}

	harness.Do(t, harness.Dial(t, b.plain()), "ACL", "DELUSER", "app")
	w = harness.StartWorkload(t, b.plain())
	w.Advance(t)
	w.ExpectClosed()
	request := standby.Promotion{From: &standby.Frozen{}}
	harness.Eventually(t, func() error {
		if err := adminapi.Post(t.Context(), b.Nodes[0].HTTP, standby.FreezePath, struct{}{}, request.From); err != nil {
			return err
		}
		return adminapi.Post(t.Context(), a.Nodes[0].HTTP, standby.PromotePath, request, &standby.Role{})
	})
	a.insist(t, "switchover")
	harness.CheckWorkload(t, a.plain(), w.Stop())
	harness.DeleteWorkloadDocuments(t, a.plain()) // for the export below
	if users := harness.Do(t, harness.Dial(t, a.plain()), "ACL", "USERS").Elems; len(users) != 1 {
		t.Errorf("the users are %v, want only the default one", users)
	}
	harness.Do(t, harness.Dial(t, a.plain()), "SET", "last", "write")
	awaitFollowed(t, b.Cluster, time.Now())
	harness.WantGet(t, b.plain(), "last", "write")
	wantRefused(b, "is a standby", "export", startRedis(t).url(), "--switch", "--state", filepath.Join(t.TempDir(), "state"))
	a.wantNoDivergence(t)
	b.wantNoDivergence(t)
}

func TestPromotionDespiteANodeThatCannotStoreTheMap(t *testing.T) {
	t.Parallel()
	a, b := startRegion(t, 1, 1, 0), startRegion(t, 3, 1, 0)
	a.insist(t, "set", "feed=true")
	b.insist(t, "set", "follow="+a.link.URL)
	awaitFollowed(t, b.Cluster, time.Now())
	obstacle := filepath.Join(b.Nodes[2].Data, "MAP.new")
	harness.Eventually(t, func() error { return os.MkdirAll(filepath.Join(obstacle, "full"), 0o700) })
	if r := harness.RunKatakv(t, "promote", "--addr", b.Nodes[0].HTTP); r.Code != 0 {
		t.Fatalf("got %+v, want a promotion", r)
	}
	if s := harness.View(t, b.Nodes[1]).Settings; s.Closed() || !s.Feed {
		t.Errorf("got %+v, want an open cluster with a feed", s)
	}
	if err := os.Rename(obstacle, filepath.Join(b.Nodes[2].Data, "removed")); err != nil {
		t.Fatal(err)
	}
	conn := harness.Dial(t, b.Nodes[2].Plain)
	harness.Eventually(t, func() error { _, err := conn.Do(t.Context(), "SET", "key", 1); return err })
}
