package client

import (
	"context"
	"time"
)

// StreamInfo describes a stream.
type StreamInfo struct {
	Entries, Groups int64
	// LastID is the highest id that the stream has had, even if that entry was deleted.
	LastID string
	// EntriesAdded is how many entries were ever added.
	EntriesAdded int64
}

// GroupInfo describes a consumer group.
type GroupInfo struct {
	Name               string
	Consumers, Pending int64
	// LastDelivered is the id after which the group reads new entries.
	LastDelivered string
	// Lag is how many entries the group has still to get; -1 if that is not known, since entries were deleted.
	Lag int64
}

// ConsumerInfo describes a consumer of a group.
type ConsumerInfo struct {
	Name    string
	Pending int64
	// Idle is the time since the consumer last asked for entries.
	Idle time.Duration
}

// PendingEntry is an entry that was delivered and not acknowledged yet.
type PendingEntry struct {
	ID, Consumer string
	Idle         time.Duration // since the last delivery
	Deliveries   int64
}

// XInfoStream describes a stream; it fails if there is none.
func (c Commands) XInfoStream(ctx context.Context, key string) (StreamInfo, error) {
	return do(ctx, c, readOperation(asStreamInfo, key, "XINFO", "STREAM", key))
}

// XInfoGroups describes the groups of a stream; it fails if there is no stream.
func (c Commands) XInfoGroups(ctx context.Context, key string) ([]GroupInfo, error) {
	return do(ctx, c, readOperation(asSeveral(1, asGroupInfo), key, "XINFO", "GROUPS", key))
}

// XInfoConsumers describes the consumers of a group; it fails if there is no such group.
func (c Commands) XInfoConsumers(ctx context.Context, key, group string) ([]ConsumerInfo, error) {
	return do(ctx, c, readOperation(asSeveral(1, asConsumerInfo), key, "XINFO", "CONSUMERS", key, group))
}

// XPending returns up to count pending entries of a group, from one id to another as in [Commands.XRange].
func (c Commands) XPending(ctx context.Context, key, group, from, to string, count int64) ([]PendingEntry, error) {
	return do(ctx, c, readOperation(asSeveral(1, asPending), key, "XPENDING", key, group, from, to, decimal(count)))
}

// attributes are names with their values.
type attributes map[string]Value

// asAttributes decodes the alternating names and values of a reply to XINFO into a map.
func asAttributes(v Value) (attributes, error) {
	if !v.isSequenceOf(2) || len(v.Elems) == 0 {
		return nil, unexpected(v)
	}
	named := make(attributes, len(v.Elems)/2)
	for i := 0; i < len(v.Elems); i += 2 {
		named[v.Elems[i].Text()] = v.Elems[i+1]
	}
	return named, nil
}

func asStreamInfo(v Value) (StreamInfo, error) {
	a, err := asAttributes(v)
	return StreamInfo{
		Entries: a["length"].Int, Groups: a["groups"].Int, LastID: a["last-generated-id"].Text(),
		EntriesAdded: a["entries-added"].Int,
	}, err
}

// asGroupInfo decodes one group of the reply to XINFO GROUPS. The lag is null if the server cannot compute it because
// entries were deleted; that becomes -1.
func asGroupInfo(v []Value) (GroupInfo, error) {
	a, err := asAttributes(v[0])
	lag := a["lag"]
	if lag.IsNull() {
		lag.Int = -1
	}
	return GroupInfo{
		Name: a["name"].Text(), Consumers: a["consumers"].Int, Pending: a["pending"].Int,
		LastDelivered: a["last-delivered-id"].Text(), Lag: lag.Int,
	}, err
}

func asConsumerInfo(v []Value) (ConsumerInfo, error) {
	a, err := asAttributes(v[0])
	return ConsumerInfo{Name: a["name"].Text(), Pending: a["pending"].Int, Idle: milliseconds(a["idle"])}, err
}

// asPending decodes one row of the reply to XPENDING: id, consumer, idle time in milliseconds, and delivery count.
func asPending(v []Value) (PendingEntry, error) {
	elems := v[0].Elems
	if len(elems) != 4 {
		return PendingEntry{}, unexpected(v[0])
	}
	return PendingEntry{
		ID: elems[0].Text(), Consumer: elems[1].Text(), Idle: milliseconds(elems[2]), Deliveries: elems[3].Int,
	}, nil
}

func milliseconds(v Value) time.Duration { return time.Duration(v.Int) * time.Millisecond }
