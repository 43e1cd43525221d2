package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// crowdPatience is the simulated time after which nodes count as unable to agree.
const crowdPatience = time.Minute

// crowd simulates a cluster of very many nodes, and prints how long it takes until all agree after each incident, and
// what they send for that.
func crowd(ctx context.Context, args []string, stdout, _ io.Writer) error {
	flags := flag.NewFlagSet("crowd", flag.ContinueOnError)
	nodes := flags.Int("nodes", 1000, "how many nodes")
	racks := flags.Int("racks", 25, "how many racks they stand in")
	shards := flags.Int("shards", katakv.MaxShards, "how many shards hold data")
	seed := flags.Uint64("seed", 1, "seed of the elections")
	if _, err := parse(flags, args, stdout); err != nil {
		return err
	}
	if *racks < 4 || *nodes < 3**racks {
		return usagef("at least 4 racks of 3 nodes each")
	}
	c, err := sim.NewCrowd(*seed, *nodes, *racks, *shards)
	if err != nil {
		return err
	}
	defer c.Close()
	r := crowdReport{interrupted: ctx.Err, c: c, out: stdout, nodes: *nodes, epoch: 1}
	lost := c.Rack(1)
	fmt.Fprintf(stdout, "%-34s %10s %12s %14s\n", "incident", "agree in", "sent a node", "probes a node")
	r.await("all nodes start", func() {})
	r.rest()
	r.await("a setting changes", func() {
		c.Change(placement.Change{SetHold: &placement.SetHold{Hold: true}})
		r.epoch++
	})
	r.await("a process is killed", func() { c.Kill(false, lost[0]) })
	r.await("a node hangs", func() { c.Kill(true, lost[1]) })
	r.await("the rest of its rack loses power", func() { c.Kill(true, lost...) })
	return r.err
}

type crowdReport struct {
	interrupted func() error
	c           *sim.Crowd
	out         io.Writer
	nodes       int
	epoch       katakv.Epoch
	err         error
}

// run is [sim.Crowd.Run], which also ends at Ctrl-C.
func (r *crowdReport) run(limit time.Duration, done func() bool) (took time.Duration, ok bool, err error) {
	took, ok, err = r.c.Run(limit, func() bool { return r.interrupted() != nil || done() })
	return took, ok, cmp.Or(err, r.interrupted())
}

// await prints how long it takes after an incident until all nodes agree on the map, leaders and silent nodes.
func (r *crowdReport) await(what string, incident func()) {
	if r.err != nil {
		return
	}
	before := r.c.Sent()
	incident()
	took, ok, err := r.run(crowdPatience, func() bool { return r.c.Agree(r.epoch) && r.c.Healthy() })
	if r.err = err; err == nil && !ok {
		r.err = fmt.Errorf("%s: the nodes do not agree after %v", what, crowdPatience)
	}
	if r.err == nil {
		r.print(what, took, r.c.Sent().Since(before))
	}
}

// rest prints what the nodes send in a second while nobody uses them.
func (r *crowdReport) rest() {
	never := func() bool { return false }
	if r.err != nil {
		return
	}
	if _, _, r.err = r.run(2*time.Second, never); r.err != nil { // the last lease grants and gossip
		return
	}
	before := r.c.Sent()
	if _, _, r.err = r.run(time.Second, never); r.err == nil {
		r.print("a second at rest", time.Second, r.c.Sent().Since(before))
	}
}

func (r *crowdReport) print(what string, took time.Duration, sent sim.Traffic) {
	perNode := func(bytes int64) string { return fmt.Sprintf("%.1f KiB", float64(bytes)/float64(r.nodes)/1024) }
	fmt.Fprintf(r.out, "%-34s %10v %12s %14s\n", what, took, perNode(sent.Bytes), perNode(sent.ProbeBytes))
}
