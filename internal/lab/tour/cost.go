package tour

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

const (
	// readers is the number of clients that read in parallel, for readFor at each level.
	readers = 4
	readFor = time.Second
	// readKeys is the largest number of keys that they read.
	readKeys = 1000
)

// readCost is a way to read, with its measured cost.
type readCost struct {
	name, level string
	at          *localcluster.Node
	times       []time.Duration
	// leader and others are the CPU time of the leader and of the other nodes.
	leader, others time.Duration
}

// cost is the tour step that compares consistency levels. It reads the same keys at each level, and shows the latency,
// the throughput, and the CPU time per read on the leader and on the other nodes.
func (t *tour) cost(ctx context.Context) ([]Fact, error) {
	a, err := t.find(ctx, func(a *keyLocation) bool { return a.leader != 0 && a.leader != cutNode })
	if err != nil {
		return nil, err
	}
	leader := t.node(a.leader)
	follower := t.cluster.Nodes[2-a.leader] // the other one of nodes 1 and 2, which no gate delays
	keys, err := t.keysBetween(ctx, leader, follower)
	if err != nil {
		return nil, err
	}
	// This write only provides a session token for the readers.
	token, err := write(ctx, leader, a.key, alice)
	if err != nil {
		return nil, err
	}
	t.screen.text("%d clients read keys that n%d leads, one after another, for %v a level. n%d has replicas of them.",
		readers, leader.ID, readFor, follower.ID)
	prices := []*readCost{
		{name: "strong, asked of the leader", level: "STRONG", at: leader},
		{name: "strong, through another node", level: "STRONG", at: follower},
		{name: "strong, of a replica", level: "STRONG REPLICA", at: follower},
		{name: "session, of a replica", level: "SESSION", at: follower},
		{name: "eventual, of a replica", level: "EVENTUAL", at: follower},
	}
	rows := [][]cell{head("level", "at", "median", "a second", "leader's CPU", "others' CPU")}
	var facts []Fact
	for _, p := range prices {
		t.screen.progress("Reading: %s ...", p.name)
		if err := t.measure(ctx, p, keys, token, leader); err != nil {
			return nil, fmt.Errorf("%s: %w", p.name, err)
		}
		rows = append(rows, []cell{
			{text: p.name},
			{text: fmt.Sprintf("n%d", p.at.ID)},
			{milliseconds(median(p.times)), accent},
			{text: thousands(int(float64(len(p.times)) / readFor.Seconds()))},
			{p.perRead(p.leader), alarm},
			{text: p.perRead(p.others)},
		})
		facts = append(facts, Fact{What: p.name, Value: fmt.Sprintf("%s; CPU of the leader %s, of others %s",
			milliseconds(median(p.times)), p.perRead(p.leader), p.perRead(p.others))})
	}
	t.screen.table(rows)
	t.screen.text("A leader with a lease answers without asking other nodes, so a strong read is cheap. But each one " +
		"takes processor time of that single node, whichever node received it. Session and eventual reads take " +
		"almost none of the leader's time, and every replica adds to the reads that the cluster can serve.")
	return facts, nil
}

// keysBetween returns up to readKeys of the tour's keys whose shard is led by leader and has a replica on follower.
// Both nodes can serve such keys, so the consistency levels can be compared on them.
func (t *tour) keysBetween(ctx context.Context, leader, follower *localcluster.Node) ([]string, error) {
	view, err := t.view(ctx, leader)
	if err != nil {
		return nil, err
	}
	var keys []string
	for i := 0; i < len(t.functions) && len(keys) < readKeys; i++ {
		if a := locate(view, t.functions[i].Name); int(a.leader) == leader.ID && a.on(follower.ID) {
			keys = append(keys, a.key)
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("n%d leads no key of which n%d has a replica", leader.ID, follower.ID)
	}
	return keys, nil
}

// measure runs the read benchmark for one consistency level, and records in p how much CPU time the leader and the
// other nodes have used meanwhile.
func (t *tour) measure(ctx context.Context, p *readCost, keys []string, token string, leader *localcluster.Node) error {
	before, err := t.cpuTimes(ctx)
	if err != nil {
		return err
	}
	if err := p.measure(ctx, keys, token); err != nil {
		return err
	}
	after, err := t.cpuTimes(ctx)
	if err != nil {
		return err
	}
	for i, n := range t.cluster.Nodes {
		if n == leader {
			p.leader += after[i] - before[i]
		} else {
			p.others += after[i] - before[i]
		}
	}
	return nil
}

// cpuTimes returns the CPU time that each node has used so far.
func (t *tour) cpuTimes(ctx context.Context) ([]time.Duration, error) {
	times := make([]time.Duration, len(t.cluster.Nodes))
	for i, n := range t.cluster.Nodes {
		var err error
		if times[i], err = cpuTime(ctx, n); err != nil {
			return nil, err
		}
	}
	return times, nil
}

// cpuTime asks a node for its user and system CPU time.
func cpuTime(ctx context.Context, n *localcluster.Node) (total time.Duration, err error) {
	conn, err := client.Dial(ctx, n.Plain, client.Options{})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	info, err := conn.Do(ctx, "INFO", "cpu")
	if err != nil {
		return 0, err
	}
	for _, field := range []string{"used_cpu_user:", "used_cpu_sys:"} {
		_, rest, _ := strings.Cut(info.Text(), field)
		var seconds float64
		if _, err := fmt.Sscan(rest, &seconds); err != nil {
			return 0, fmt.Errorf("read the CPU time of n%d: %w", n.ID, err)
		}
		total += time.Duration(seconds * float64(time.Second))
	}
	return total, nil
}

// perRead divides a sum of times by the number of reads, in microseconds.
func (p *readCost) perRead(sum time.Duration) string {
	return fmt.Sprintf("%.0f µs", float64(sum)/float64(time.Microsecond)/float64(max(len(p.times), 1)))
}

// measure runs the concurrent clients of the read benchmark, and collects the latencies of all their reads in p.times.
func (p *readCost) measure(ctx context.Context, keys []string, token string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	times, errs := make([][]time.Duration, readers), make([]error, readers)
	var group sync.WaitGroup
	for i := range readers {
		group.Go(func() { times[i], errs[i] = p.read(ctx, keys, token, i) })
	}
	group.Wait()
	for _, some := range times {
		p.times = append(p.times, some...)
	}
	return errors.Join(errs...)
}

// read is one client of the read benchmark. It sets the session token and the consistency level on a new connection,
// sends one GET at a time for readFor, and returns their latencies. turn is the client's number: the clients start at
// different keys and advance by the number of clients.
func (p *readCost) read(ctx context.Context, keys []string, token string, turn int) ([]time.Duration, error) {
	conn, err := client.Dial(ctx, p.at.Plain, client.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	level := []any{"KATA", "CONSISTENCY", p.level}
	if p.level == "STRONG REPLICA" {
		level = []any{"KATA", "CONSISTENCY", "STRONG", "REPLICA"}
	}
	for _, command := range [][]any{{"KATA", "SESSION", token}, level} {
		if _, err := conn.Do(ctx, command...); err != nil {
			return nil, err
		}
	}
	var times []time.Duration
	for begun := clock.Monotonic(); ; turn += readers {
		sent := clock.Monotonic()
		if sent-begun >= readFor {
			return times, nil
		}
		if _, err := conn.Do(ctx, "GET", keys[turn%len(keys)]); err != nil {
			return nil, err
		}
		times = append(times, clock.Monotonic()-sent)
	}
}
