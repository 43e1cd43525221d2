package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// SplitShard gives the slots from At on to a new shard, which has its replicas on the same nodes. From the next map on,
// requests for these slots go to the new shard. It answers them once the old shard, its parent, has applied the split.
type SplitShard struct {
	Shard      katakv.ShardID `json:"shard"`
	Configured katakv.Epoch   `json:"configured,omitempty"`
	// At is the first slot of the new shard.
	At katakv.Slot `json:"at"`
	// Reason says why a cluster with shards on demand is split.
	Reason string `json:"reason,omitempty"`
}

// maxSplitReasonBytes is enough for a short sentence. Every node holds the reason in its cluster map.
const maxSplitReasonBytes = 100

// FinishSplit records that the new shard has a leader: from now on both shards may be moved and split again.
type FinishSplit struct {
	// Shard is the new shard.
	Shard katakv.ShardID `json:"shard"`
}

// String says what the step does.
func (s *SplitShard) String() string {
	if s.Reason != "" {
		return fmt.Sprintf("split %v at slot %d, because %s", s.Shard, s.At, s.Reason)
	}
	return fmt.Sprintf("split %v at slot %d", s.Shard, s.At)
}

// String says what the step does.
func (f *FinishSplit) String() string { return fmt.Sprintf("finish the split that made %v", f.Shard) }

// apply returns the map in which a new shard owns the parent's slots from At on. Its replicas are on the same nodes, so
// no data moves. If the parent already has a child that starts at At, the request is a retry and changes nothing.
func (s *SplitShard) apply(m *Map) (*Map, error) {
	if slices.ContainsFunc(m.Shards, func(c Shard) bool {
		return c.Parent == s.Shard && c.Slots != nil && c.Slots.First == s.At
	}) {
		return nil, ErrNoChange
	}
	return m.withShard(s.Shard, s.Configured, func(next *Map, parent *Shard) error {
		if err := m.checkSplit(parent, s.At); err != nil {
			return err
		}
		child := Shard{
			ID: next.NextShard, Slots: &slot.Range{First: s.At, Last: parent.Slots.Last},
			Parent: parent.ID, Splitting: true,
		}
		if len(s.Reason) > maxSplitReasonBytes {
			return fmt.Errorf("the reason is longer than %d bytes", maxSplitReasonBytes)
		}
		child.SplitReason = s.Reason
		next.NextShard++
		for _, r := range parent.Replicas {
			child.Replicas = append(child.Replicas, Replica{ID: next.NextReplica, Node: r.Node})
			next.NextReplica++
		}
		next.reconfigure(&child)
		child.Leader = next.nodeLeadingFewest(child.Replicas)
		parent.Slots = &slot.Range{First: parent.Slots.First, Last: s.At - 1}
		next.Shards = append(next.Shards, child)
		return nil
	})
}

// checkSplit returns the reason why the shard cannot be split at the slot now, or nil.
func (m *Map) checkSplit(s *Shard, at katakv.Slot) error {
	switch {
	case s.Slots == nil:
		return errors.New("it has no slots")
	case at <= s.Slots.First || at > s.Slots.Last:
		return fmt.Errorf("its slots are %v: choose one of them, but not the first", s.Slots)
	case s.Move != nil:
		return errors.New("one of its replicas is moving: wait until that is done")
	case m.IsSplitting(s):
		return errSplitting
	case len(s.filter(Replica.MayLead)) < len(s.Replicas):
		return errors.New(
			"one of its replicas is quarantined, and a split would copy the corruption: wait until it is rebuilt")
	case len(m.Shards) > katakv.MaxShards:
		return fmt.Errorf("the cluster has reached the limit of %d shards", katakv.MaxShards)
	}
	return nil
}

var errSplitting = errors.New("a split is in progress: retry when it has finished")

// IsSplitting reports whether the shard is the parent or the child of a split under way.
func (m *Map) IsSplitting(s *Shard) bool {
	return s.Splitting || slices.ContainsFunc(m.Shards, func(c Shard) bool { return c.Splitting && c.Parent == s.ID })
}

// apply returns the map in which the new shard of a split is no longer marked as splitting, so that it and its parent
// may be moved and split again. A repeated request changes nothing.
func (f *FinishSplit) apply(m *Map) (*Map, error) {
	s := m.Shard(f.Shard)
	switch {
	case s == nil:
		return nil, errNoShard
	case !s.Splitting:
		return nil, ErrNoChange
	}
	return m.withShard(f.Shard, s.Configured, func(_ *Map, s *Shard) error {
		s.Splitting = false
		return nil
	})
}

// validateSplit checks the shard's parent, and that no replica of either moves while they are being split.
func (m *Map) validateSplit(s *Shard) error {
	switch parent := m.Shard(s.Parent); {
	case s.Parent == 0 && s.Splitting:
		return errors.New("it is being split, but has no parent")
	case s.Parent == 0:
	case s.Parent >= s.ID || parent == nil:
		return fmt.Errorf("its parent %v is not an earlier shard", s.Parent)
	case s.Splitting && (s.Move != nil || parent.Move != nil):
		return fmt.Errorf("a replica moves while it is split from %v", s.Parent)
	}
	return nil
}
