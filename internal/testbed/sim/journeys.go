package sim

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// tracedShare is the share of clients that ask for journeys. That changes nothing else.
const tracedShare = 0.3

// checkJourney checks the journey of an answered batch, if the client asked for one.
func (c *Cluster) checkJourney(client int, b *router.Batch) {
	if b.Journey == nil {
		return
	}
	report := b.Journey.Report()
	err := errors.Join(checkSteps(report, c.opts.Replicas, b.Calls), c.witness.checkDurableSteps(report))
	if err != nil {
		c.fail(fmt.Errorf("the journey of client %d: %w in %+v", client, err, report.Steps))
	}
}

// checkDurableSteps checks that entries are on the disks that a journey names.
func (w *witness) checkDurableSteps(report journey.Report) error {
	proposed := make(map[katakv.ShardID]*journey.Step)
	for i := range report.Steps {
		switch s := &report.Steps[i]; s.Kind {
		case journey.Proposed:
			proposed[s.Shard] = s
		case journey.Durable:
			if entry := proposed[s.Shard]; entry != nil && s.Peer != 0 {
				if err := w.durableOn(s.Peer, entry); err != nil {
					return err
				}
			}
		default:
		}
	}
	return nil
}

// durableOn returns an error unless a replica on the node has the entry on disk. A node may have had several replicas
// of the shard.
func (w *witness) durableOn(node katakv.NodeID, entry *journey.Step) error {
	var errs []error
	for _, id := range w.replicas[entry.Shard] {
		if w.owner[id] == node {
			err := w.durability.AppendAcknowledged(simcheck.Member{Shard: entry.Shard, Replica: id}, entry.Term,
				entry.Index)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// checkSteps checks a journey: it has a beginning and an end, its times never decrease, its steps explain every reply,
// and applied entries were on the disks of a majority before.
func checkSteps(report journey.Report, voters int, calls []router.Call) error {
	steps := report.Steps
	if report.Dropped > 0 {
		return nil // the journey is incomplete
	}
	if len(steps) == 0 || steps[0].Kind != journey.Received || steps[len(steps)-1].Kind != journey.Answered {
		return fmt.Errorf("no beginning or no end")
	}
	shards := make(map[katakv.ShardID]*shardSteps)
	for i := range steps {
		s := &steps[i]
		if i > 0 && s.At < steps[i-1].At {
			return fmt.Errorf("step %d goes back in time", i)
		}
		shard := shards[s.Shard]
		if shard == nil {
			shard = &shardSteps{durable: make(map[katakv.NodeID]bool)}
			shards[s.Shard] = shard
		}
		if err := shard.add(s, voters); err != nil {
			return fmt.Errorf("step %d: %w", i, err)
		}
	}
	for i := range calls {
		served := &calls[i].Served
		if shard := shards[served.Shard]; served.Index != 0 && (shard == nil || !shard.explains(&calls[i])) {
			return fmt.Errorf("nothing explains the answer to call %d, of %v at %d", i, served.Shard, served.Index)
		}
	}
	return nil
}

// shardSteps are the steps of a journey on one shard. If there were several attempts, the last one counts.
type shardSteps struct {
	proposed      katakv.Index
	term          katakv.Term
	durable       map[katakv.NodeID]bool
	unnamed       int // disks of nodes that the router could not name, because its map was older than the shard
	applied, read katakv.Index
}

// add adds a step and checks it against the earlier ones.
func (st *shardSteps) add(s *journey.Step, voters int) error {
	switch s.Kind {
	case journey.Proposed:
		st.proposed, st.term = s.Index, s.Term
		clear(st.durable)
		st.unnamed = 0
	case journey.Durable:
		if s.Peer == 0 {
			st.unnamed++
		} else {
			st.durable[s.Peer] = true
		}
	case journey.Quorum:
		if disks := len(st.durable) + st.unnamed; disks <= voters/2 {
			return fmt.Errorf("a quorum of %d of %d", disks, voters)
		}
	case journey.Applied:
		if s.Index != st.proposed || s.Term != st.term {
			return fmt.Errorf("entry %d of term %d is applied, and %d of %d was proposed",
				s.Index, s.Term, st.proposed, st.term)
		}
		st.applied = s.Index
	case journey.Read:
		st.read = s.Index
	default:
	}
	return nil
}

// explains reports whether the steps contain the index of the reply to a call.
func (st *shardSteps) explains(call *router.Call) bool {
	return call.Reply.Kind == command.ReplyError || call.Served.Index == st.applied || call.Served.Index == st.read
}
