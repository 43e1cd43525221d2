package rdb

// Idempotency is the state by which a stream recognizes repeated XADD IDMP calls. It is written as:
//
//	duration  max size  producers { name  messages { idempotency id  entry id } }  added  duplicates
type Idempotency struct {
	// Duration, in seconds, and MaxSize, for each producer, bound the ids that are kept.
	Duration, MaxSize uint64
	Producers         []Producer
	// Added counts the ids that were ever recorded, and Duplicates the messages that were recognized.
	Added, Duplicates uint64
}

// Producer has the messages of one producer, oldest first.
type Producer struct {
	Name     []byte
	Messages []Message
}

// Message is an idempotency id with the entry that it has added. The stream may no longer have that entry.
type Message struct {
	IID   []byte
	Entry ID
}

// Redis's limits for the Duration and MaxSize of an [Idempotency].
const (
	MaxIdempotencyDuration = 86400
	MaxIdempotencySize     = 10000
)

var unusedIdempotency = Idempotency{Duration: 100, MaxSize: 100}

// Configured reports whether Duration or MaxSize differs from Redis's default. i may be nil.
func (i *Idempotency) Configured() bool {
	return i != nil && (i.Duration != unusedIdempotency.Duration || i.MaxSize != unusedIdempotency.MaxSize)
}

// OrNil returns nil if i is the state of a stream that has never used idempotency, and otherwise i.
func (i *Idempotency) OrNil() *Idempotency {
	if i.Configured() || len(i.Producers) > 0 || i.Added > 0 || i.Duplicates > 0 {
		return i
	}
	return nil
}

// idempotency decodes the state by which a stream deduplicates XADD IDMP: its limits, each producer's recent
// idempotency ids, and two counters. It returns nil after an error, and for a stream that has never used the feature,
// for which Redis stores the defaults.
func (d *decoder) idempotency() *Idempotency {
	i := &Idempotency{Duration: d.integer(), MaxSize: d.integer()}
	d.failed = d.failed || i.Duration < 1 || i.Duration > MaxIdempotencyDuration ||
		i.MaxSize < 1 || i.MaxSize > MaxIdempotencySize
	for range d.count() {
		p := Producer{Name: d.text()}
		for range d.count() {
			if p.Messages = append(p.Messages, Message{IID: d.text(), Entry: d.id()}); d.failed {
				return nil
			}
		}
		if d.failed {
			return nil
		}
		i.Producers = append(i.Producers, p)
	}
	i.Added, i.Duplicates = d.integer(), d.integer()
	return i.OrNil()
}

// idempotency appends the state by which a stream deduplicates XADD IDMP. The encodings from Redis 8.6 on always have
// this section, so a nil i is written as Redis's defaults.
func (e *Encoder) idempotency(i *Idempotency) {
	if i == nil {
		i = &unusedIdempotency
	}
	e.length(i.Duration)
	e.length(i.MaxSize)
	e.length(uint64(len(i.Producers)))
	for _, p := range i.Producers {
		e.Text(p.Name)
		e.length(uint64(len(p.Messages)))
		for _, m := range p.Messages {
			e.Text(m.IID)
			e.id(m.Entry)
		}
	}
	e.length(i.Added)
	e.length(i.Duplicates)
}
