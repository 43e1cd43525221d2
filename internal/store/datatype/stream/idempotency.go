package stream

import (
	"bytes"
	"encoding/binary"
	"math"
	"sort"

	"github.com/katakv/katakv/internal/base/codec"
)

// Idempotency holds the ids by which a stream recognizes messages that producers send again. Each producer has a queue
// of at most MaxSize ids. An id expires Duration after the time in its entry's id. [Stream.Save] writes the changes.
//
//	subkey                                             value (uvarints, and texts after their length)
//	'i'                                                the fields below
//	'j' generation 'p' producer's name                 name, number, first and next position of its queue
//	'j' generation 'q' producer's number, position     idempotency id, entry id
//	'j' generation 'n' producer's number, its id       position
//
// Expired ids are invisible at once. They are deleted when their producer adds another id. Each new producer also
// sweeps some others, so that producers which never return do not accumulate.
type Idempotency struct {
	// Added counts the ids that were ever recorded, and Duplicates the messages that were recognized.
	Added, Duplicates uint64

	stream *Stream
	window Window
	// generation increases when all ids are dropped. made is the highest number of a producer.
	generation, made uint64
	// producers and ids count what is stored, including what has expired.
	producers, ids uint64
	sweepFrom      []byte // the end of the subkey name at which the next sweep starts
	stored         []byte
}

// Window says for how many seconds, and how many for each producer, idempotency ids are kept.
type Window struct{ Duration, MaxSize uint64 }

// DefaultWindow is Redis's default.
var DefaultWindow = Window{Duration: 100, MaxSize: 100}

const (
	producersPrefix = 'j'
	// These bytes follow the generation.
	producerPrefix = 'p'
	queuePrefix    = 'q'
	positionPrefix = 'n'

	// sweptProducers is how many producers each new one sweeps: more than one, so that the sweep catches up.
	sweptProducers = 3
	// maxCountedProducers bounds what Tracked reads.
	maxCountedProducers = 1000
)

var idempotencySubkey = []byte{'i'}

// producer has the idempotency ids at the positions from first up to, but not including, next.
type producer struct {
	name                []byte
	number, first, next uint64
}

// Extended reports whether the stream has used idempotency ids or claim order.
func (s *Stream) Extended() bool { return s.extended }

// Idempotency returns the state with which XADD detects messages that a producer sends again, and loads it on first
// use. Only a stream marked as extended can have such state stored; others get the defaults without a read. The
// encoding is remembered, so that Save writes the state only if it has changed.
func (s *Stream) Idempotency() *Idempotency {
	if s.idempotency != nil {
		return s.idempotency
	}
	d := &Idempotency{stream: s, window: DefaultWindow}
	if s.extended {
		if value, found := s.store.Subkey(idempotencySubkey); found {
			r := &codec.Decoder{Data: value}
			for _, n := range d.numbers() {
				*n = r.Uint64()
			}
			d.sweepFrom = r.Bytes()
			d.check(r)
		}
	}
	d.stored, s.idempotency = d.encode(), d
	return d
}

// Window returns how long, and how many, ids are kept.
func (d *Idempotency) Window() Window { return d.window }

// SetWindow sets for how long, and how many per producer, idempotency ids are kept, and drops all ids, as XCFGSET
// does. One range deletion removes them. Later ids get a new generation as their prefix, because names in a deleted
// range must not be written again.
func (d *Idempotency) SetWindow(w Window) {
	d.stream.journal.Record("XCFGSET",
		[]byte("IDMP-DURATION"), decimal(int64(w.Duration)), []byte("IDMP-MAXSIZE"), decimal(int64(w.MaxSize)))
	if d.producers > 0 {
		prefix := []byte{producersPrefix}
		d.stream.store.DeleteSubkeys(appendNumber(prefix, d.generation), appendNumber(prefix, d.generation+1))
		d.generation++
	}
	d.window, d.producers, d.ids, d.sweepFrom = w, 0, 0, nil
}

// Find returns the id of the entry that the producer name has added with the idempotency id iid, so that XADD can
// detect a duplicate. It looks up the position of iid in the producer's queue, and then the queue's record. An
// expired id counts as absent even if it is still stored.
func (d *Idempotency) Find(name, iid []byte) (entry ID, found bool) {
	p, found := d.producer(name)
	if !found {
		return ID{}, false
	}
	value, found := d.stream.store.Subkey(d.positionSubkey(&p, iid))
	if !found {
		return ID{}, false
	}
	r := &codec.Decoder{Data: value}
	_, entry, found = d.at(&p, r.Uint64())
	return entry, found && !d.expired(entry)
}

// Record remembers that the producer name has added an entry with the idempotency id iid, so that XADD can detect a
// retry. [Idempotency.Find] must not find iid. The id is stored twice: in the producer's queue, from which the oldest
// ids are evicted, and in an index from id to queue position. An id that has already expired is only counted.
func (d *Idempotency) Record(name, iid []byte, entry ID) {
	if j := d.stream.journal; j.Journal != nil {
		j.Record("XIDMPRECORD", name, iid, entry.AppendText(nil))
	}
	d.Added++
	if d.expired(entry) {
		return
	}
	p, found := d.producer(name)
	if !found {
		// Each new producer cleans up a few others, so that producers which never return do not accumulate.
		d.sweep()
		d.made++
		d.producers++
		p = producer{name: name, number: d.made}
	}
	d.shorten(&p, d.window.MaxSize-1)
	store := d.stream.store
	store.SetSubkey(d.queueSubkey(&p, p.next), appendNumbers(appendTexts(nil, [][]byte{iid}, 1), entry.Ms, entry.Seq))
	store.SetSubkey(d.positionSubkey(&p, iid), appendNumbers(nil, p.next))
	p.next++
	d.ids++
	d.saveProducer(&p)
}

// Each visits the ids that have not expired, producer by producer, oldest first. visit may keep its arguments.
func (d *Idempotency) Each(visit func(producer, iid []byte, entry ID)) {
	for _, p := range d.list(nil, math.MaxInt) {
		d.stream.store.Ascend(d.queueSubkey(&p, p.first), d.queueSubkey(&p, p.next), func(_, value []byte) bool {
			iid, entry, ok := d.readQueued(bytes.Clone(value))
			if ok && !d.expired(entry) {
				visit(p.name, iid, entry)
			}
			return ok
		})
	}
}

// Tracked returns the number of producers and of idempotency ids that have not expired, for XINFO STREAM. The stored
// counters include expired ids, which are deleted lazily. So it subtracts those at the front of each producer's
// queue, found by binary search. To bound the work it examines only maxCountedProducers producers; for the others,
// expired ids count until they are deleted.
func (d *Idempotency) Tracked() (producers, ids uint64) {
	producers, ids = d.producers, d.ids
	for _, p := range d.list(nil, maxCountedProducers) {
		expired := uint64(sort.Search(int(p.next-p.first), func(i int) bool {
			_, entry, _ := d.at(&p, p.first+uint64(i))
			return !d.expired(entry)
		}))
		if ids -= expired; p.first+expired == p.next {
			producers--
		}
	}
	return producers, ids
}

func (d *Idempotency) expired(entry ID) bool {
	return entry.Ms < math.MaxInt64/2 && d.stream.store.Expired(int64(entry.Ms+1000*d.window.Duration))
}

// shorten evicts idempotency ids from the front of a producer's queue, until at most most are left and the oldest has
// not expired. It deletes each id's queue record and its record in the index from id to position. The caller saves
// the producer.
func (d *Idempotency) shorten(p *producer, most uint64) {
	for store := d.stream.store; p.first < p.next; p.first++ {
		iid, entry, ok := d.at(p, p.first)
		if !ok || p.next-p.first <= most && !d.expired(entry) {
			return
		}
		// An expired id may have been recorded again, at a later position. Its index record must then stay.
		position := d.positionSubkey(p, iid)
		if value, _ := store.Subkey(position); bytes.Equal(value, appendNumbers(nil, p.first)) {
			store.DeleteSubkey(position)
		}
		store.DeleteSubkey(d.queueSubkey(p, p.first))
		d.ids--
	}
}

// sweep is one increment of garbage collection: it deletes the expired idempotency ids of the next few producers, and
// producers that have none left. It lists one producer more than it sweeps, as the cursor for the next call. At the
// end of the list, the cursor returns to the start.
func (d *Idempotency) sweep() {
	next := d.list(d.sweepFrom, sweptProducers+1)
	if d.sweepFrom = nil; len(next) > sweptProducers {
		d.sweepFrom, next = appendName(nil, next[sweptProducers].name), next[:sweptProducers]
	}
	for _, p := range next {
		first := p.first
		if d.shorten(&p, d.window.MaxSize); p.first != first {
			d.saveProducer(&p)
		}
	}
}

// list returns up to most producers that have stored idempotency ids, in the order of their subkeys. from is a
// cursor: the subkey name, without its prefix, at which to start.
func (d *Idempotency) list(from []byte, most int) (producers []producer) {
	if d.producers == 0 {
		return nil
	}
	prefix := d.subkeyPrefix(producerPrefix)
	d.stream.store.Ascend(append(prefix, from...), prefixEnd(prefix), func(_, value []byte) bool {
		producers = append(producers, d.readProducer(bytes.Clone(value)))
		return len(producers) < most
	})
	return producers
}

func (d *Idempotency) producer(name []byte) (p producer, found bool) {
	value, found := d.stream.store.Subkey(appendName(d.subkeyPrefix(producerPrefix), name))
	if found {
		p = d.readProducer(value)
	}
	return p, found
}

// readProducer decodes a producer's subkey: its name, its number, and the positions [first, next) of its queue of
// idempotency ids. A producer with an empty queue is never stored, so that counts as corruption, which fails the
// command.
func (d *Idempotency) readProducer(value []byte) producer {
	r := &codec.Decoder{Data: value}
	p := producer{name: r.Bytes(), number: r.Uint64(), first: r.Uint64(), next: r.Uint64()}
	if p.first >= p.next {
		r.Fail()
	}
	if !d.check(r) {
		return producer{}
	}
	return p
}

// saveProducer writes the subkey of a producer of idempotent XADDs: its name, its number, and the positions [first,
// next) of its queue of idempotency ids. If the queue is empty, it deletes the producer instead.
func (d *Idempotency) saveProducer(p *producer) {
	name := appendName(d.subkeyPrefix(producerPrefix), p.name)
	if p.first == p.next {
		d.stream.store.DeleteSubkey(name)
		d.producers--
		return
	}
	d.stream.store.SetSubkey(name, appendNumbers(appendTexts(nil, [][]byte{p.name}, 1), p.number, p.first, p.next))
}

// at returns the id at a position of a producer's queue.
func (d *Idempotency) at(p *producer, position uint64) (iid []byte, entry ID, ok bool) {
	value, _ := d.stream.store.Subkey(d.queueSubkey(p, position))
	return d.readQueued(value)
}

func (d *Idempotency) readQueued(value []byte) (iid []byte, entry ID, ok bool) {
	r := &codec.Decoder{Data: value}
	iid, entry = r.Bytes(), ID{r.Uint64(), r.Uint64()}
	return iid, entry, d.check(r)
}

// check reports whether a subkey was decoded completely, and marks the stream as damaged otherwise.
func (d *Idempotency) check(r *codec.Decoder) (ok bool) {
	if ok = !r.Failed && len(r.Data) == 0; !ok {
		d.stream.damaged("corrupt idempotency ids: malformed record")
	}
	return ok
}

func (d *Idempotency) subkeyPrefix(prefix byte) []byte {
	return append(appendNumber(append(make([]byte, 0, 48), producersPrefix), d.generation), prefix)
}

func (d *Idempotency) queueSubkey(p *producer, position uint64) []byte {
	return appendNumber(appendNumber(d.subkeyPrefix(queuePrefix), p.number), position)
}

func (d *Idempotency) positionSubkey(p *producer, iid []byte) []byte {
	return appendName(appendNumber(d.subkeyPrefix(positionPrefix), p.number), iid)
}

// numbers returns the numeric fields in the order in which they are stored. sweepFrom follows them.
func (d *Idempotency) numbers() [8]*uint64 {
	return [...]*uint64{
		&d.window.Duration, &d.window.MaxSize, &d.Added, &d.Duplicates, &d.generation, &d.made, &d.producers, &d.ids,
	}
}

func (d *Idempotency) encode() (value []byte) {
	for _, n := range d.numbers() {
		value = binary.AppendUvarint(value, *n)
	}
	return appendTexts(value, [][]byte{d.sweepFrom}, 1)
}

func (d *Idempotency) save() {
	if value := d.encode(); !bytes.Equal(value, d.stored) {
		d.stored, d.stream.extended = value, true
		d.stream.store.SetSubkey(idempotencySubkey, value)
	}
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}
