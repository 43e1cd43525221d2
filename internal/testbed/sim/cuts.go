package sim

import (
	"fmt"
	"strconv"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/ops/consistentcut"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

const (
	// cutsShare is the share of plans in which nodes look for moments at which all shards can be restored together. It
	// is not all, since they ask every shard each second.
	cutsShare = 0.5
	// cutTime is how long the nodes may take to find such a moment when nothing is wrong and nobody writes. Attempts
	// whose messages were lost before must reach the timeout of routers first.
	cutTime = 15 * time.Second

	// firstCarrier is the first client number of carriers. Others use other ranges.
	firstCarrier = 1 << 26
	carriers     = 4
	// carriedKeys is the number of their keys. They lie in many slots, and so in all shards.
	carriedKeys = 60
	// carriedSteps is how many commands a carrier sends one after the other, before it pauses.
	carriedSteps = 6
)

// takeCuts makes a node look for cuts while it leads the meta shard.
func (n *Node) takeCuts() {
	c := n.cluster
	look := reactor.Cuts{
		Reactor: n.reactor,
		Wanted:  func(*placement.Map) bool { return true },
		Found: func(cut consistentcut.Cut) {
			found := simcheck.Indexes{}
			for _, p := range cut.Shards {
				found[p.Shard] = p.Index
			}
			c.cuts.Found(found)
			c.logf("%v has found the cut %v", n.id, found)
		},
	}
	n.every(reactor.ControlInterval, kindMove, look.Look)
}

// carrier is a client that writes to one shard after it has read or written in others.
type carrier struct {
	loadClient
	knows simcheck.Indexes
	steps int
}

// newCarriers starts the clients if the plan has cuts.
func newCarriers(c *Cluster) *load {
	l := &load{cluster: c}
	for i := range carriers {
		if c.opts.Cuts {
			s := &carrier{loadClient: newLoadClient(l, firstCarrier+i, 0), knows: simcheck.Indexes{}}
			s.usesRequestIDs = false // a repeated write may have an earlier index than its answer
			s.repeat(func() { s.steps = carriedSteps; s.step() })
		}
	}
	return l
}

// step reads a counter or increments it, and goes on with another one.
func (s *carrier) step() {
	if s.steps == 0 {
		s.next()
		return
	}
	s.steps--
	key := []byte("carried " + strconv.Itoa(s.rng.IntN(carriedKeys)))
	if s.rng.IntN(3) > 0 {
		s.send(maxPatience, command.New("incr", key), s.wrote)
		return
	}
	s.send(maxPatience, command.New("kata|get", key), s.read)
}

func (s *carrier) wrote(a requestResult) {
	if at := a.served; a.outcome == katakv.OutcomeApplied && at.Index != 0 {
		s.cluster.cuts.Wrote(at.Shard, at.Index, s.knows)
		s.knows.Raise(at.Shard, at.Index)
	}
	s.step()
}

// read learns of the write that the record has its revision from, whoever has sent it.
func (s *carrier) read(a requestResult) {
	if a.outcome == katakv.OutcomeApplied {
		record, found, err := kata.DecodeRecord(&a.reply)
		s.cluster.fail(err)
		if found {
			s.knows.Raise(a.served.Shard, record.Revision.Index())
		}
	}
	s.step()
}

// awaitCut simulates until there is another cut. Nothing may be wrong, and nobody may write. The network is reliable
// from here on, since each lost message costs an attempt. If a node does not hear another one, there may be no cut: the
// first may look for them while the second leads a shard.
func (c *Cluster) awaitCut() error {
	c.network.makeReliable()
	before, wanted := c.cuts.Count(), c.opts.Cuts && (c.severed == nil || c.severed.how != SeveredLink)
	another := func() bool { return !wanted || c.cuts.Count() > before }
	if err := c.RunUntil(cutTime, another); err != nil {
		return err
	}
	if !another() {
		return fmt.Errorf("no moment of all shards is found within %v", cutTime)
	}
	return nil
}

// splitOff records where the log of a new shard begins.
func (c *Cluster) splitOff(shard katakv.ShardID, at katakv.Index) {
	if s := c.newest().Shard(shard); s != nil {
		c.cuts.Split(shard, s.Parent, at)
	}
}
