package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ScaleOptions say what [MeasureScale] measures.
type ScaleOptions struct {
	PeersOptions
	// Clients are how many work at a time. Each has a connection to every master.
	Clients []int
	// Keys are how many there are, in ascending order. The first number is also what the clients find.
	Keys []int64
}

// scaleKinds are the loads that each number of clients and of keys gets.
var scaleKinds = []peerLoad{{"SET", load{depth: 1}}, {"GET", load{depth: 1, reads: 100}}}

// freshKind and pipelinedKind are loads that only each number of keys gets: the first once, before a system has come to rest after the writing.
var (
	freshKind     = peerLoad{"GET, just after writing", load{depth: 1, reads: 100}}
	pipelinedKind = peerLoad{"GET, 16 in a pipeline", load{depth: 16, reads: 100}}
)

// turnsPerRound is into how many shorter rounds each one is divided for the loads by keys. A shared machine changes its
// speed within seconds, so many short turns give a steadier ratio than a few long ones. Thousands of clients need long
// turns to connect.
const turnsPerRound = 4

// inShortTurns returns the options for the loads by keys.
func (o ScaleOptions) inShortTurns() ScaleOptions {
	o.Rounds, o.Warmup, o.Duration = o.Rounds*turnsPerRound, o.Warmup/turnsPerRound, o.Duration/turnsPerRound
	return o
}

// inOneLongTurn returns the options for a load that can be measured only once, so that one slow second counts less.
func (o ScaleOptions) inOneLongTurn() ScaleOptions {
	o.Warmup, o.Duration = o.Warmup/turnsPerRound, o.Duration*turnsPerRound
	return o
}

// MeasureScale loads KataKV and a Redis as durable as it gets with more and more clients, then with more and more keys.
func MeasureScale(ctx context.Context, options ScaleOptions) (report *ScaleReport, err error) {
	dir, remove, err := temporaryDir(options.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, remove()) }()
	peers, stop, err := startPeers(dir, options.durable(ctx))
	defer stop()
	if err != nil {
		return nil, err
	}
	report = newScaleReport(options, peers)
	for i, load := range report.loads {
		if report.fills(i) {
			if err := report.fill(ctx, options, peers, load.keys); err != nil {
				return nil, err
			}
		}
		turns := options
		if i >= report.clients {
			turns = options.inShortTurns()
		}
		if err := report.measure(ctx, turns, peers, i); err != nil {
			return nil, err
		}
	}
	return report, nil
}

// measure loads each system in turn, in each round.
func (r *PeersReport) measure(ctx context.Context, options ScaleOptions, peers []peer, load int) error {
	for n := range options.Rounds {
		for turn := range peers { // each begins in turn
			at := (turn + n) % len(peers)
			if err := r.measureOne(ctx, options, peers, load, at, uint64(n)); err != nil {
				return err
			}
			if err := peers[at].settle(ctx); err != nil {
				return fmt.Errorf("%s, after %s: %w", peers[at].name, r.loads[load].name, err)
			}
		}
	}
	return nil
}

// measureOne loads one system once.
func (r *PeersReport) measureOne(ctx context.Context, options ScaleOptions, peers []peer, load, at int, seed uint64) error {
	l, p := r.loads[load], &peers[at]
	measured, err := p.measure(ctx, l, options.PeersOptions, seed)
	if err != nil {
		return err
	}
	_, _ = fmt.Fprintf(options.Progress, "%-40s %-17s %8.0f/s  %6.1f us  %5.0f MiB\n",
		l.name, p.name, measured[perSecond], measured[processor], measured[memory])
	r.add(load, at, measured)
	return nil
}

// fill writes so many keys to each system. It measures how fast that goes, and how fast the keys are read afterwards.
func (r *ScaleReport) fill(ctx context.Context, options ScaleOptions, peers []peer, keys int64) error {
	fresh := slices.IndexFunc(r.many.loads, func(l peerLoad) bool { return l.keys == keys })
	for at, p := range peers {
		begun := time.Now()
		if err := p.fill(ctx, keys); err != nil {
			return fmt.Errorf("%s: write %d keys: %w", p.name, keys, err)
		}
		speed := float64(keys) / time.Since(begun).Seconds()
		r.filled[at] = append(r.filled[at], speed)
		_, _ = fmt.Fprintf(options.Progress, "%-40s %-17s %8.0f/s\n", fmt.Sprintf("write %d keys", keys), p.name, speed)
		if err := r.many.measureOne(ctx, options.inOneLongTurn(), peers, fresh, at, 0); err != nil {
			return err
		}
		if err := p.settle(ctx); err != nil {
			return fmt.Errorf("%s, after %d keys were written: %w", p.name, keys, err)
		}
	}
	return r.many.measure(ctx, options.inShortTurns(), peers, fresh+1)
}
