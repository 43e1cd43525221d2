package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/test/harness"
)

// readLevels are the levels at which every replica may answer, and of which one sees what a session wrote.
var readLevels = [][]any{{"STRONG", "REPLICA"}, {"SESSION"}}

// dialAt connects at a level, with a token if it is not empty.
func dialAt(t *testing.T, addr, token string, level ...any) *client.Conn {
	t.Helper()
	conn := harness.Dial(t, addr)
	harness.Do(t, conn, append([]any{"KATA", "CONSISTENCY"}, level...)...)
	if token != "" {
		harness.Do(t, conn, "KATA", "SESSION", token)
	}
	return conn
}

// last returns what KATA LAST tells of one shard.
func last(t *testing.T, conn *client.Conn) map[string]client.Value {
	t.Helper()
	rows := harness.Do(t, conn, "KATA", "LAST").Elems
	if len(rows) != 1 {
		t.Fatalf("KATA LAST tells of %d shards", len(rows))
	}
	fields := map[string]client.Value{}
	for i := 0; i+1 < len(rows[0].Elems); i += 2 {
		fields[rows[0].Elems[i].Text()] = rows[0].Elems[i+1]
	}
	return fields
}

// TestReadLevels: what one connection wrote, connections to other nodes see at once, by its token or at level strong.
func TestReadLevels(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	writer := harness.Dial(t, c.Nodes[0].Plain)
	elsewhere := map[string]bool{}
	for i := range 100 {
		value := fmt.Sprint("value ", i)
		harness.Do(t, writer, "SET", harness.Key(i), value)
		token := harness.Do(t, writer, "KATA", "SESSION").Text()
		for _, n := range c.Nodes {
			for _, level := range readLevels {
				conn := dialAt(t, n.Plain, token, level...)
				if got := harness.Do(t, conn, "GET", harness.Key(i)).Text(); got != value {
					t.Fatalf("node %d at %v: GET %s is %q, want %q", n.ID, level, harness.Key(i), got, value)
				}
				served := last(t, conn)
				if served["node"].Int == int64(n.ID) && harness.Leads(t, c.Nodes[0], n.ID) < placement.DefaultShards(len(c.Nodes)) {
					elsewhere[served["level"].Text()] = true
				}
				_ = conn.Close()
			}
		}
	}
	if !elsewhere["strong"] || !elsewhere["session"] {
		t.Errorf("replicas answered themselves at the levels %v only", elsewhere)
	}
	bounded := dialAt(t, c.Nodes[1].Plain, "", "BOUNDED", "2s")
	eventual := dialAt(t, c.Nodes[2].Plain, "", "EVENTUAL")
	for i := range 100 {
		harness.Do(t, bounded, "GET", harness.Key(i))
		if age := last(t, bounded)["age-ms"].Int; age < 0 || age > 2000 {
			t.Errorf("an answer within 2s is said to be %d ms old", age)
		}
		harness.Do(t, eventual, "GET", harness.Key(i))
		if served := last(t, eventual); served["node"].Int != 3 || served["level"].Text() != "eventual" {
			t.Errorf("an eventual read was answered by node %v at level %v", served["node"].Int, served["level"].Text())
		}
	}
	harness.Eventually(t, func() error {
		for i := range 100 {
			if got := harness.Do(t, eventual, "GET", harness.Key(i)).Text(); got != fmt.Sprint("value ", i) {
				return fmt.Errorf("GET %s is still %q", harness.Key(i), got)
			}
		}
		return nil
	})
	rows := harness.Do(t, writer, "MGET", harness.Key(0), harness.Key(1), harness.Key(2), harness.Key(3)).Elems
	if shards := len(harness.Do(t, writer, "KATA", "LAST").Elems); len(rows) != 4 || shards < 2 || shards > 4 {
		t.Errorf("an MGET of four keys took part in %d shards", shards)
	}
}

// TestReadLevelsSurviveLoss: a token keeps its promise when the node that gave it is gone, and when it is back.
func TestReadLevelsSurviveLoss(t *testing.T) {
	for _, way := range []placement.StrongReads{placement.StrongReadsLease, placement.StrongReadsIndex} {
		t.Run(string(way), func(t *testing.T) {
			t.Parallel()
			readLevelsSurviveLoss(t, harness.Start(t, localcluster.Options{StrongReads: way}))
		})
	}
}

func readLevelsSurviveLoss(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	for round := range 3 {
		victim, other := c.Nodes[round], c.Nodes[(round+1)%3]
		value := fmt.Sprint("round ", round)
		writer := harness.Dial(t, victim.Plain)
		for i := range harness.ManyKeys {
			harness.Do(t, writer, "SET", harness.Key(i), value)
		}
		token := harness.Do(t, writer, "KATA", "SESSION").Text()
		if err := victim.Kill(); err != nil {
			t.Fatal(err)
		}
		wantAll(t, other.Plain, token, value)
		// What the others write while it is away, it must not deny when it is back.
		later := dialAt(t, other.Plain, token, "SESSION")
		for i := range harness.ManyKeys {
			harness.Eventually(t, func() error {
				_, err := later.Do(t.Context(), "SET", harness.Key(i), value+" later")
				return err
			})
		}
		token = harness.Do(t, later, "KATA", "SESSION").Text()
		if err := victim.Start(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
		if err := victim.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
		cancel()
		wantAll(t, victim.Plain, token, value+" later")
	}
}

// wantAll reads every key with a token, as soon as somebody answers.
func wantAll(t *testing.T, addr, token, want string) {
	t.Helper()
	for _, level := range readLevels {
		conn := dialAt(t, addr, token, level...)
		for i := range harness.ManyKeys {
			var got string
			harness.Eventually(t, func() error {
				value, err := conn.Do(t.Context(), "GET", harness.Key(i))
				got = value.Text()
				return err
			})
			if got != want {
				t.Fatalf("%s at %v: GET %s is %q, want %q", addr, level, harness.Key(i), got, want)
			}
		}
		_ = conn.Close()
	}
}

func TestReadLevelsRefuseTokens(t *testing.T) {
	t.Parallel()
	c, other := harness.Start(t, localcluster.Options{Nodes: 1}), harness.Start(t, localcluster.Options{Nodes: 1})
	token := func(addr string) string {
		conn := harness.Dial(t, addr)
		harness.Do(t, conn, "SET", harness.Key(1), "x")
		return harness.Do(t, conn, "KATA", "SESSION").Text()
	}
	mine := token(c.Nodes[0].Plain)
	forged := []byte(mine)
	forged[len(forged)/2] = map[bool]byte{true: 'B', false: 'A'}[forged[len(forged)/2] == 'A']
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for name, tt := range map[string]struct{ token, want string }{
		"forged":  {string(forged), "checksum"},
		"cut":     {mine[:len(mine)-3], "truncated"},
		"foreign": {token(other.Nodes[0].Plain), "belongs to cluster"},
		"empty":   {"", "truncated"},
	} {
		_, err := conn.Do(t.Context(), "KATA", "SESSION", tt.token)
		if err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), "KATA SESSION") {
			t.Errorf("%s: got %v; want an error with %q that says what to do", name, err, tt.want)
		}
	}
	if got := harness.Do(t, conn, "KATA", "SESSION", mine).Text(); got != "OK" {
		t.Errorf("the right one: got %q", got)
	}
}

// TestReadLevelsOnTheClusterPort: without READONLY a node redirects as ever; with it, it answers what it has.
func TestReadLevelsOnTheClusterPort(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "key", "value")
	for _, n := range c.Nodes {
		conn := dialAt(t, n.Cluster, "", "EVENTUAL")
		_, err := conn.Do(t.Context(), "GET", "key")
		moved := err != nil && strings.Contains(err.Error(), "MOVED")
		harness.Do(t, conn, "READONLY")
		for _, level := range [][]any{{"DEFAULT"}, {"SESSION"}, {"BOUNDED", "1s"}} {
			harness.Do(t, conn, append([]any{"KATA", "CONSISTENCY"}, level...)...)
			begun := time.Now()
			if got := harness.Do(t, conn, "GET", "key").Text(); got != "value" && level[0] == "DEFAULT" {
				t.Errorf("node %d at %v: got %q", n.ID, level, got)
			}
			if served := last(t, conn); served["node"].Int != int64(n.ID) && time.Since(begun) < 300*time.Millisecond {
				t.Errorf("node %d at %v, redirecting before: %v, let node %d answer", n.ID, level, moved, served["node"].Int)
			}
		}
	}
}
