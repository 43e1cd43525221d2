package lock

import (
	"context"
	"iter"
	"strings"

	"github.com/katakv/katakv/client"
)

// Holder says who holds a lock. The zero value means nobody.
type Holder struct {
	// ID is unique to one acquisition. Name is that of its [Options]. The lock's key has both, divided by a space.
	ID, Name string
}

// IsHeld reports whether somebody holds the lock.
func (h Holder) IsHeld() bool { return h != Holder{} }

func (h Holder) value() []byte { return []byte(h.ID + " " + h.Name) }

func holderOf(r client.Record) Holder {
	if r.Revision == 0 {
		return Holder{}
	}
	id, name, _ := strings.Cut(string(r.Value), " ")
	if id == "" { // another program has written the key, which blocks the lock all the same
		id = r.Revision.String()
	}
	return Holder{ID: id, Name: name}
}

// CurrentHolder returns who holds a lock.
func CurrentHolder(ctx context.Context, c Store, key string) (Holder, error) {
	record, err := c.With(client.Strong()).GetRecord(ctx, key)
	return holderOf(record), err
}

// Observe returns the present holder of a lock, or the zero value, and then each change. It may skip a holder who is
// gone already. It continues and ends as [client.Commands.Watch] does.
func Observe(ctx context.Context, c Store, key string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		var holder Holder
		hasYielded := false
		for event, err := range c.With().WatchKey(ctx, key) {
			if err != nil {
				yield(Holder{}, err)
				return
			}
			before := holder
			if event.Kind == client.EventSet || event.Kind == client.EventDeleted {
				holder = holderOf(event.Record)
			}
			isFirst := !hasYielded && event.Kind == client.EventSynced
			if holder == before && !isFirst {
				continue
			}
			hasYielded = true
			if !yield(holder, nil) {
				return
			}
		}
	}
}
