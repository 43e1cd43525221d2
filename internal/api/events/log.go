package events

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/placement"
)

// MaxPerKind bounds the log by kind, so that a long rebalance does not displace the failure that caused it.
const MaxPerKind = 50

// minProblemAge omits the short problems of normal operation, such as a node that has joined and is not connected yet.
const minProblemAge = 3 * time.Second

// Kind is the category of an event.
type Kind string

// The kinds of events.
const (
	Election Kind = "election"
	Move     Kind = "move"
	Node     Kind = "node"
	Setting  Kind = "setting"
	Problem  Kind = "problem"
	Resolved Kind = "resolved"
)

// Event is one entry of the log.
type Event struct {
	Time time.Time `json:"time"`
	Kind Kind      `json:"kind"`
	Text string    `json:"text"`
}

// Observation is the state of the cluster as one node sees it.
type Observation struct {
	Time time.Time
	Self katakv.NodeID
	Map  *placement.Map
	// Leaders is parallel to Map.Shards.
	Leaders  []katakv.NodeID
	Problems []problems.Problem
}

// Log holds recent events. The zero value is ready to use.
type Log struct {
	last   Observation
	events []Event // oldest first
	counts map[Kind]int
}

// Observe compares the cluster's state with the previous observation, and logs each difference as an event. Problems
// younger than minProblemAge are ignored. It keeps o, which must not be modified afterwards.
func (l *Log) Observe(o Observation) {
	brief := func(p problems.Problem) bool { return o.Time.Sub(p.Since) < minProblemAge }
	o.Problems = slices.DeleteFunc(slices.Clone(o.Problems), brief)
	before := l.last
	l.last = o
	// The first observation is the baseline: existing nodes and leaders are not events.
	if before.Map == nil {
		l.counts = map[Kind]int{}
		l.add(Node, "Node %v started; its event log begins here", o.Self)
		before.Map, before.Leaders = o.Map, o.Leaders
	}
	if before.Map != o.Map {
		l.compareNodes(before.Map, o.Map)
		l.compareSettings(before.Map, o.Map)
		l.compareShards(before.Map, o.Map)
	}
	l.compareLeaders(&before, &o)
	l.compareProblems(before.Problems, o.Problems)
}

// Recent returns a copy of the log, newest first, never nil.
func (l *Log) Recent() []Event {
	recent := append([]Event{}, l.events...)
	slices.Reverse(recent)
	return recent
}

// add appends an event with the time of the latest observation. At MaxPerKind it drops the oldest event of the same
// kind, so that frequent kinds do not displace rare ones.
func (l *Log) add(kind Kind, format string, args ...any) {
	if l.counts[kind] < MaxPerKind {
		l.counts[kind]++
	} else {
		oldest := slices.IndexFunc(l.events, func(e Event) bool { return e.Kind == kind })
		l.events = slices.Delete(l.events, oldest, oldest+1)
	}
	l.events = append(l.events, Event{l.last.Time.UTC().Truncate(time.Second), kind, fmt.Sprintf(format, args...)})
}
