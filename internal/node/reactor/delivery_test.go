package reactor_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/wire"
)

var deliveryLimits = reactor.DeliveryLimits{Window: 4, QueryAfter: time.Second, Timeout: time.Minute}

// transfer is a delivery, its receiver, and the messages between them. Each step takes 100 ms.
type transfer struct {
	*reactor.Delivery
	level katakv.FeatureLevel
	now   time.Duration

	forward []wire.Message
	back    []*wire.SnapshotAck

	chunks, wanted      uint32
	chunksSent, queries int
}

func newTransfer(chunks uint32, level katakv.FeatureLevel) *transfer {
	read := uint32(0)
	delivery := reactor.NewDelivery(0, 1, deliveryLimits, func() (*wire.SnapshotChunk, error) {
		read++
		return &wire.SnapshotChunk{Sequence: read - 1, Final: read == chunks}, nil
	})
	return &transfer{Delivery: delivery, level: level, chunks: chunks}
}

// send lets the sender handle all acknowledgements, and send all that it may.
func (x *transfer) send() (done bool, err error) {
	x.now += 100 * time.Millisecond
	for len(x.back) > 0 {
		done, err = x.Acknowledge(x.now, x.back[0])
		x.back = x.back[1:]
		if done || err != nil {
			return done, err
		}
	}
	for {
		m, err := x.Next(x.now, x.level)
		if m == nil {
			return false, err
		}
		x.Sent(x.now, m)
		x.forward = append(x.forward, m)
		if _, isQuery := m.(*wire.SnapshotQuery); isQuery {
			x.queries++
		} else {
			x.chunksSent++
		}
	}
}

// receive lets one message arrive.
func (x *transfer) receive() {
	if len(x.forward) == 0 {
		return
	}
	chunk, isChunk := x.forward[0].(*wire.SnapshotChunk)
	x.forward = x.forward[1:]
	if isChunk && chunk.Sequence != x.wanted {
		return
	}
	if isChunk {
		x.wanted++
	}
	ack := &wire.SnapshotAck{Sequence: x.wanted, Done: x.wanted == x.chunks, AnswersQuery: !isChunk, Wanted: x.wanted}
	x.back = append(x.back, ack)
}

// run repeats steps until the stream ends. between decides what happens to the messages.
func (x *transfer) run(between func() error) error {
	for {
		done, err := x.send()
		if !done && err == nil {
			err = between()
		}
		if done || err != nil {
			return err
		}
	}
}

func TestDeliveryResumes(t *testing.T) {
	const chunks = 100
	for seed := range uint64(200) {
		x, rng, breaks := newTransfer(chunks, feature.ResumedSnapshots), rand.New(rand.NewPCG(seed, 0)), 0
		err := x.run(func() error {
			x.receive()
			switch rng.IntN(20) {
			case 0: // the receiver's connection, of which the sender learns nothing
				x.back = nil
			case 1:
				x.forward = nil
				breaks++
				return x.Interrupt(x.now, x.level)
			}
			return nil
		})
		if err != nil || x.wanted != chunks || x.chunksSent > chunks+breaks*deliveryLimits.Window {
			t.Fatalf("seed %d: %d chunks arrived of %d sent, with %d breaks: %v", seed, x.wanted, x.chunksSent, breaks, err)
		}
	}
}

func TestSlowDeliveryRepeatsNothing(t *testing.T) {
	x := newTransfer(30, feature.ResumedSnapshots)
	err := x.run(func() error {
		isDue := x.now%(3*time.Second) == 0
		for len(x.forward) > 0 {
			_, isChunk := x.forward[0].(*wire.SnapshotChunk)
			if isChunk && !isDue {
				break
			}
			isDue = isDue && !isChunk
			x.receive()
		}
		return nil
	})
	if err != nil || x.chunksSent != 30 || x.queries == 0 {
		t.Errorf("got %d chunks, %d queries, %v; want 30 chunks and some queries", x.chunksSent, x.queries, err)
	}
}

func TestDeliveryEnds(t *testing.T) {
	const older = feature.ResumedSnapshots - 1
	silence := func(*transfer) error { return nil }
	reset := func(x *transfer) error { return x.Interrupt(x.now, x.level) }
	for name, test := range map[string]struct {
		level katakv.FeatureLevel
		fault func(*transfer) error // from the tenth chunk on
		want  string
	}{
		"silence":             {feature.ResumedSnapshots, silence, "no progress within 1m"},
		"endless resets":      {feature.ResumedSnapshots, reset, "no progress within 1m"},
		"silence, old level":  {older, silence, "no progress within 1m"},
		"a reset, old level":  {older, reset, "the connection broke"},
		"the receiver starts": {feature.ResumedSnapshots, answer(wire.SnapshotAck{AnswersQuery: true}), "has lost"},
		"a wrong position":    {feature.ResumedSnapshots, answer(wire.SnapshotAck{Sequence: 99}), "never sent"},
	} {
		x := newTransfer(100, test.level)
		err := x.run(func() error {
			if x.wanted >= 10 {
				return test.fault(x)
			}
			x.receive()
			return nil
		})
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", name, err, test.want)
		}
		if test.level == older && x.queries > 0 {
			t.Errorf("%s: sent a query, which the previous release cannot decode", name)
		}
	}
}

func answer(ack wire.SnapshotAck) func(*transfer) error {
	return func(x *transfer) error {
		x.back = append(x.back, &ack)
		return nil
	}
}
