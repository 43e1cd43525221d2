package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

func TestStatusPage(t *testing.T) {
	now := time.Date(2026, 12, 22, 14, 5, 0, 0, time.UTC)
	page := statusPage{now: now, view: &adminapi.ClusterView{
		Ready: true, Nodes: []adminapi.NodeRow{{ID: 1, State: "active"}}, Shards: make([]adminapi.ShardRow, 40),
	}}
	view := page.view
	check := func(wanted ...string) {
		t.Helper()
		view.Problems = view.FindProblems(now)
		for _, want := range wanted {
			if !strings.Contains(page.String(), want) {
				t.Errorf("got\n%s\nwant %q", page, want)
			}
		}
	}
	check(": ready\nNo problems detected.\n\nNODE", "\nSHARD")

	view.Settings = placement.Settings{Archive: "s3://bucket?every=30s", Follow: "katakv://a:1"}
	view.Settings.Limits[0] = placement.DatabaseLimit{MaxBytes: 10 << 30, Eviction: placement.AllKeysLRU}
	view.Settings.Limits[16].MaxBytes = 1 << 20
	view.ArchiveVerified, view.FollowedUntil = now, now.Add(-time.Second)
	check("No problems", "Standby of katakv://a:1, replication lag: 1s\nArchive lag: at most 40s, last verified 2026-12-22 14:05:00 UTC\n"+
		"Database 0: limit 10GiB, policy allkeys-lru\nDatabase 0 of the plain port: limit 1MiB, policy noeviction\n")

	view.ArchivedUntil, page.height = now.Add(-time.Minute), 24
	n := &view.Nodes[0]
	n.ArchivedUntil, n.ArchiveProblem, n.DiskNearlyFull = view.ArchivedUntil, "access denied", true
	check(": degraded, 2 problems\n", "active, DISK NEARLY FULL", "Archive lag: 1m0s", "katakv status --shards",
		"WARNING: The archive is not up to date (since 2026-12-22 14:04:00 UTC, 1m0s ago)\n  Cause:  n1: access denied\n  Risk: ")
}

func TestStatusNamesServices(t *testing.T) {
	view := &adminapi.ClusterView{Ready: true}
	for i, peer := range []string{"redis-1:7100", "kv-1.kv.svc:7100", "10.0.0.3:7100", "[fe80::1%eth0]:7100", "localhost:7100"} {
		view.Nodes = append(view.Nodes, adminapi.NodeRow{
			ID: katakv.NodeID(i + 1), State: "active", Silent: true, Addresses: placement.Addresses{Peer: peer},
		})
	}
	view.Problems = view.FindProblems(time.Time{})
	const want = "n1 (redis-1), n2 (kv-1), n3, n4, n5"
	for _, text := range []string{statusPage{view: view}.String(), view.RestartBlockers()} {
		if !strings.Contains(text, want) {
			t.Errorf("got\n%s\nwant %q", text, want)
		}
	}
}

// TestStatusWaitsForLeaders asks a cluster that elects its leaders while it is looked at.
func TestStatusWaitsForLeaders(t *testing.T) {
	var looks atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		view := adminapi.ClusterView{Cluster: "c", Ready: looks.Add(1) > 3, Nodes: []adminapi.NodeRow{{ID: 1, State: "active"}}}
		if !view.Ready {
			view.Problem = "32 of 49 shards have no known leader"
		}
		_ = json.NewEncoder(w).Encode(view)
	}))
	defer node.Close()
	var stdout, stderr strings.Builder
	code := run(t.Context(), []string{"status", "--wait", "--addr", node.URL}, strings.NewReader(""), &stdout, &stderr)
	if first, _, _ := strings.Cut(stdout.String(), "\n"); code != exitOK || !strings.HasSuffix(first, ": ready") || looks.Load() != 4 {
		t.Errorf("got exit code %d after %d looks, %q, %q", code, looks.Load(), first, stderr.String())
	}
}

// TestStatusWaitsForTheReplicasOfADeadNode declares n1 dead.
func TestStatusWaitsForTheReplicasOfADeadNode(t *testing.T) {
	for _, c := range []struct {
		voters []katakv.NodeID
		waits  bool
	}{
		{[]katakv.NodeID{1, 2, 3}, true},
		{[]katakv.NodeID{1, 2, 3, 4}, true},
		{[]katakv.NodeID{1, 2, 3, 4, 5}, false},
		{[]katakv.NodeID{2, 3, 4}, false},
		{[]katakv.NodeID{2}, false},
	} {
		view := adminapi.ClusterView{Nodes: []adminapi.NodeRow{{ID: 1, State: "dead"}}, Shards: make([]adminapi.ShardRow, 1)}
		for _, id := range c.voters {
			view.Shards[0].Replicas = append(view.Shards[0].Replicas, placement.Replica{Node: id})
		}
		if reason := (*adminapi.ClusterView).RestartBlockers(&view); (reason != "") != c.waits {
			t.Errorf("replicas on %v: got the reason %q", c.voters, reason)
		}
	}
}

func TestStatusSaysWhyItGaveUp(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"message":"not part of a cluster yet"}`, http.StatusServiceUnavailable)
	}))
	defer node.Close()
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) { // the node runs outside the bubble, so its replies take no virtual time
		run(t.Context(), []string{"status", "--wait", "--timeout", "5s", "--addr", node.URL}, strings.NewReader(""), &out, &out)
	})
	if !strings.Contains(out.String(), "not part of a cluster yet") {
		t.Errorf("got %s", &out)
	}
}

func TestStatusShowsIndexBuilds(t *testing.T) {
	view := &adminapi.ClusterView{Nodes: []adminapi.NodeRow{{ID: 1}, {ID: 2, IndexBuilds: 3, IndexedPercent: 40}}}
	if got, want := describeOperation(view, time.Time{}), "Search indexes on n2: building 3, 40% done\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
