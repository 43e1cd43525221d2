package reactor

import (
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/raft/wire"
)

// ErrStreamRefused means that the receiver of a snapshot has accepted none of it, as when it is busy with others.
var ErrStreamRefused = errors.New("the receiver refused the stream")

// DeliveryLimits bound a [Delivery].
type DeliveryLimits struct {
	// Window is how many chunks may be unacknowledged. They stay in memory, to be sent again.
	Window int
	// QueryAfter is how long the receiver may be silent before it is asked for its position, and asked again.
	QueryAfter time.Duration
	// Timeout is how long a stream may last without advancing.
	Timeout time.Duration
}

// Delivery is the sender's side of a snapshot stream. It decides what to send, and resumes after lost messages.
//
// A broken connection loses chunks, acknowledgements or both, and the sender is told only about its own connection. So
// after a break, and after any silence, it stops sending and asks the receiver which chunk it needs. The query follows
// all earlier chunks on the connection, so that a slow network alone never causes a chunk to be sent twice. The
// receiver ignores every chunk but the one that it needs.
//
// Raft sees none of this: its snapshot is still under way, and the leader retains the log after it.
type Delivery struct {
	stream uint64
	limits DeliveryLimits
	read   func() (*wire.SnapshotChunk, error)

	// unstaged are the chunks that were read and not acknowledged. The first has the sequence number staged.
	unstaged []*wire.SnapshotChunk
	// next is the chunk to send, and unsent the first that was never sent. Invariant: staged <= next <= unsent.
	staged, next, unsent uint32
	hasReadAll           bool
	// isPaused is set while the receiver's position is unknown.
	isPaused bool
	// queryAt is when the receiver is asked, if there is no chunk to send by then.
	queryAt    time.Duration
	advancedAt time.Duration
}

// NewDelivery begins a stream. read returns its chunks in order, and is not called after the final one.
func NewDelivery(
	now time.Duration, stream uint64, limits DeliveryLimits, read func() (*wire.SnapshotChunk, error),
) *Delivery {
	return &Delivery{stream: stream, limits: limits, read: read, advancedAt: now}
}

// Next returns the message to send now, or nil if there is none before an acknowledgement or [Delivery.WakeAt]. It
// returns the same message until [Delivery.Sent] is called. An error ends the stream.
func (d *Delivery) Next(now time.Duration, level katakv.FeatureLevel) (wire.Message, error) {
	if now-d.advancedAt >= d.limits.Timeout {
		return nil, fmt.Errorf("no progress within %v", d.limits.Timeout)
	}
	offset := int(d.next - d.staged)
	mayRead := !d.hasReadAll && offset < d.limits.Window
	switch {
	case d.isPaused:
	case offset < len(d.unstaged):
		return d.unstaged[offset], nil
	case mayRead:
		chunk, err := d.read()
		if err != nil {
			return nil, err
		}
		d.unstaged, d.hasReadAll = append(d.unstaged, chunk), chunk.Final
		return chunk, nil
	}
	if now < d.queryAt {
		return nil, nil
	}
	if level < feature.ResumedSnapshots {
		d.queryAt = now + d.limits.QueryAfter
		return nil, nil
	}
	return &wire.SnapshotQuery{Stream: d.stream}, nil
}

// Sent records that the transport has accepted the message from [Delivery.Next].
func (d *Delivery) Sent(now time.Duration, m wire.Message) {
	d.queryAt = now + d.limits.QueryAfter
	if _, isQuery := m.(*wire.SnapshotQuery); isQuery {
		d.isPaused = true
		return
	}
	d.next++
	if d.next > d.unsent {
		d.unsent, d.advancedAt = d.next, now
	}
}

// WakeAt returns when [Delivery.Next] is due again after it has returned nil.
func (d *Delivery) WakeAt() time.Duration { return min(d.queryAt, d.advancedAt+d.limits.Timeout) }

// Interrupt records that the connection to the receiver has broken. An error ends the stream.
func (d *Delivery) Interrupt(now time.Duration, level katakv.FeatureLevel) error {
	if level < feature.ResumedSnapshots {
		return errors.New("the connection broke")
	}
	d.isPaused, d.queryAt = true, now
	return nil
}

// Acknowledge handles a message of the receiver. done is set once it has the whole snapshot. An error ends the stream.
func (d *Delivery) Acknowledge(now time.Duration, ack *wire.SnapshotAck) (done bool, err error) {
	switch {
	case ack.Done && ack.Error != "" && d.staged == 0:
		return false, fmt.Errorf("%w: %s", ErrStreamRefused, ack.Error)
	case ack.Done && ack.Error != "":
		return false, fmt.Errorf("the receiver aborted the stream: %s", ack.Error)
	case ack.Done:
		return true, nil
	case max(ack.Sequence, ack.Wanted) > d.unsent:
		return false, errors.New("the receiver acknowledged a chunk that was never sent")
	case ack.AnswersQuery && ack.Wanted < d.staged:
		return false, errors.New("the receiver has lost its part of the snapshot, as after a restart")
	}
	if ack.Sequence > d.staged {
		released := ack.Sequence - d.staged
		clear(d.unstaged[:released])
		d.unstaged = d.unstaged[released:]
		d.staged, d.next = ack.Sequence, max(d.next, ack.Sequence)
		d.advancedAt = now
		if !d.isPaused {
			d.queryAt = now + d.limits.QueryAfter
		}
	}
	if ack.AnswersQuery && d.isPaused {
		d.isPaused, d.next = false, max(ack.Wanted, d.staged)
	}
	return false, nil
}

// Staged returns how many chunks the receiver has acknowledged.
func (d *Delivery) Staged() uint32 { return d.staged }
