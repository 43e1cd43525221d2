package kv

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A key that has expired is absent from then on for all clients, by the shard's time. Its record is deleted later: the
// leader adds some of these deletions to each entry that it makes, and makes entries for them alone if there are no
// writes.
//
// The engine holds an expiry marker for each record that expires: a key in an index that is sorted by expiry time.
// There is one such index for each place, which is a slot of database 0, or another database. Writing a marker is
// cheap, but scanning a place costs some 40 microseconds on Pebble. So the leader visits the places round-robin, and if
// many keys expire, it lets some accumulate in a place before it returns.

const (
	// expireSteps is the usual work of one entry: about half a millisecond, during which requests wait.
	expireSteps = 400
	// placeSteps is the cost of looking into a place, in steps. Deleting a record is one step.
	placeSteps = 8
	// batchGroupSlots is how many adjacent slots share the start of their scans, which looks into each layer of the
	// engine. Slots that are further apart have few blocks in common.
	batchGroupSlots = 256
	// expireInterval is the longest time between two batches of deletions. If less than a full batch is due, the next
	// one comes when it should be half full.
	expireInterval = 1000 // ms
	// While there are requests, deletions may wait, so that a million keys that expire at once do not delay them.
	// Batches then come each expireInterval until the oldest record has been due for expireLag, and then more and more
	// often, up to one each expireRest at expireMaxLag.
	expireLag, expireMaxLag, expireRest = 30_000, 120_000, 10 // ms
	// stepsPerMarker is the work that each new expiry marker adds to a sweep that is behind. These steps do not wait
	// for any pause, so records are deleted faster than clients can write them. maxEarnedSteps keeps up with the
	// markers of a full entry.
	stepsPerMarker, maxEarnedSteps = 2, 16 << 10
	// expirePatience is how long due deletions wait for an entry with requests, while there are any: an entry of their
	// own costs more than all its deletions.
	expirePatience = 100 // ms
	// placeRest is the longest time for which a place is left alone once nothing is due there. placeGathers is how many
	// records should have expired by its next visit: with many slots, looking into one for each key would cost ten
	// times as much as deleting the key.
	placeRest, placeGathers = 15_000, 32 // ms

	// promptRest is the pause between two batches while fields of a large hash expire. The usual pauses do not apply to
	// those, because a command that needs the length of the hash must count the expired fields that are left.
	promptRest = 50 // ms

	// subkeysMarker is the value of an expiry marker whose record may have subkeys, which must be deleted with it.
	subkeysMarker = 1

	never = math.MaxInt64
)

// expiries is what a leader knows about the expiry markers in the engine, and when it deletes expired records next.
type expiries struct {
	// places are the slots of the shard, and then the databases from 1 on.
	places []place
	// unseen is the first slot whose markers the leader has not looked for yet, counted from the shard's first one.
	unseen int
	// nextPlace is the position of the next place to scan, and nextPrompt that for fields of large hashes.
	nextPlace, nextPrompt int
	// next is when the next record expires, or a lower bound for it. rest is until when no entry deletes expired
	// records, and alone until when no entry is made for that purpose only. last is when the last batch was deleted.
	next, rest, alone, last int64
	// prompt is the earliest prompt time of the places, or zero. promptRest is the pause that applies then.
	prompt, promptRest int64
	// busy is set if there were requests since the last batch.
	busy bool
	// behind is set if the last batch may have left records that are due. earned counts the steps that new markers
	// have added, and no batch has used.
	behind bool
	earned int
	// warmed is set once the next batch has its warm-up. reach is how far that reads.
	warmed bool
	reach  expiryReach
	// recordsRead counts the markers of the last batch whose records had to be read.
	recordsRead int
	// warming is set until the last warm-up has ended.
	warming bool
	// cold is set if the last batch has stopped at markers that were not in memory. coldSince is when the sweep first
	// did so after its last progress, or zero.
	cold      bool
	coldSince int64
	// visited are the new states of the places that the pending entry has looked into. They count once the entry is
	// proposed.
	visited []visited
	// rebased is the progress after a clock step, and rebasing what it will be once the pending entry is proposed.
	rebased, rebasing rebaseProgress
}

// place is what a leader knows about the expiry markers of one slot of database 0, or of one other database. No marker
// is earlier than first, and there are none if first is zero. The place is not scanned before rest, except at the time
// prompt, when fields of a large hash expire; zero means that none are known to.
type place struct {
	first, rest, prompt int64
	warmed              bool  // a warm-up has read it since the last scan
	added               uint8 // markers since the last scan, up to placeGathers
}

// due returns when to look for expired records in the place.
func (p *place) due() int64 {
	if p.first == 0 {
		return never
	}
	return earliest(max(p.first, p.rest), p.prompt)
}

// earliest returns the earlier of two times, of which zero means never.
func earliest(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

type visited struct {
	at int
	place
}

// expiring is an expiry marker: something in the place expires at that time.
type expiring struct {
	place  int
	at     int64
	prompt bool // fields of a hash with subkeys expire
}

// expiryPlace returns the number of the place, the index of expiry markers, that a key belongs to. Each slot of
// database 0 has one, and the places of the other databases follow.
func (m *ShardState) expiryPlace(database uint8, key []byte) int {
	if database == 0 {
		return int(slot.Of(key) - m.meta.Slots.First)
	}
	return m.meta.Slots.Len() + int(database) - 1
}

// expirySpan returns the engine keys of the expiry markers in one place whose time is at least from. Places are
// numbered with the shard's slots of database 0 first, and then one for each other database.
func (m *ShardState) expirySpan(place int, from int64) engine.Span {
	database, s := uint8(0), m.meta.Slots.First+katakv.Slot(place)
	if beyond := place - m.meta.Slots.Len(); beyond >= 0 {
		database = uint8(beyond + 1)
		s = slot.In(database, nil)
	}
	start := layout.AppendSlotKey(nil, layout.PrefixExpiry, database, s)
	return engine.Span{
		Start: binary.BigEndian.AppendUint64(bytes.Clone(start), uint64(from)),
		End:   binary.BigEndian.AppendUint64(start, math.MaxUint64),
	}
}

// expirySpanOfSlots returns the engine keys of the expiry markers of database 0, from a place to the shard's last slot.
func (m *ShardState) expirySpanOfSlots(place int) engine.Span {
	slots := slot.Range{First: m.meta.Slots.First + katakv.Slot(place), Last: m.meta.Slots.Last}
	return layout.SlotSpan(layout.PrefixExpiry, slots)
}

func (x *expiries) prepare(m *ShardState) {
	if x.places == nil {
		x.places = make([]place, m.meta.Slots.Len()+slot.Single)
	}
}

// record registers that the engine holds an expiry marker, so that the expiry sweep visits the marker's slot or
// database when the time comes.
func (x *expiries) record(m *ShardState, n expiring) {
	x.prepare(m)
	p := &x.places[n.place]
	if p.first == 0 || n.at < p.first {
		p.first = n.at
	}
	x.next = min(x.next, p.first)
	// The rest was estimated from the past. It ends sooner if the place has become busy since.
	p.added = min(p.added+1, placeGathers)
	if p.added == placeGathers {
		p.rest = min(p.rest, n.at)
	}
	if n.prompt {
		p.prompt, x.prompt = earliest(p.prompt, n.at), earliest(x.prompt, n.at)
	}
}

// promptDue reports whether fields of a large hash should be deleted, whatever the other pauses.
func (x *expiries) promptDue(now int64) bool {
	return x.prompt != 0 && max(x.prompt, x.promptRest) <= now
}

// addMarkers lets the markers that an entry writes pay for deletions. A field of a large hash counts as a marker too.
func (x *expiries) addMarkers(count int) {
	if x.behind {
		x.earned = min(x.earned+stepsPerMarker*count, maxEarnedSteps)
	}
}

// regularDue reports whether the pause of the sweep is over. New markers that have paid for a whole batch end it early,
// unless it is for a warm-up.
func (x *expiries) regularDue(now int64) bool {
	return x.rest <= now || x.earned >= expireSteps && !x.cold
}

// ExpiryDue reports whether the core should make an entry to delete expired records, when now is the shard's time. The
// entry may find none.
func (e *Evaluator) ExpiryDue(now int64) bool {
	return e.expiryDue(now) && (e.expiries.alone <= now || e.expiries.promptDue(now))
}

// expiryDue reports whether an entry that is made anyway should delete expired records.
func (e *Evaluator) expiryDue(now int64) bool {
	if e.shard.meta.Step.Pending {
		return !e.Rebased()
	}
	x := &e.expiries
	return e.shard.meta.Slots != nil && x.next <= now && (x.regularDue(now) || x.promptDue(now))
}

// expire is the active expiry sweep: it adds a bounded batch of deletions of expired keys to the pending entry, and
// schedules the next batch. It visits the places (the expiry indexes of slots and databases) round-robin. After a clock
// step it converts expiry times instead, and on a standby it deletes nothing.
func (e *Evaluator) expire() {
	x, now := &e.expiries, e.pending.state.Time
	isRegular := x.regularDue(now)
	x.prepare(e.shard)
	x.visited, x.cold, x.recordsRead = make([]visited, 0, expireSteps/placeSteps), false, 0
	e.tx.begin()
	switch {
	case e.shard.meta.Step.Pending:
		x.rebasing = e.rebase()
	case e.IsFollowing():
		x.warmed, x.promptRest = true, now+expireInterval // a standby scans no places
		x.behind, x.earned = false, 0
		e.hideExpired()
	case isRegular:
		e.expireRegularly(now)
	default:
		e.expirePromptly(now)
	}
}

// expireRegularly adds a batch from all places that are due.
func (e *Evaluator) expireRegularly(now int64) {
	x := &e.expiries
	// A new leader must first find the slots with expiry markers. That gets at most half of the work budget.
	look := expireSteps / 2
	e.findExpiries(&look)
	budget := max(expireSteps, x.earned) - (expireSteps/2 - look)
	left := budget
	due, someRest := x.duePlaces(now, 1+budget/placeSteps)
	// Some records stay for now, but the time must advance: KEYS and DBSIZE leave out expired keys by it.
	e.pending.logsTime = e.pending.logsTime || someRest
	e.expirePlaces(due, &left)
	x.nextPlace = x.afterVisited(x.nextPlace)

	used := budget - left
	x.reach.update(x.earned, batchWork{steps: used, places: len(x.visited), records: x.recordsRead})
	x.behind = left <= 0 || x.behind && (x.cold || e.overlay.hasDueFields(now))
	x.earned = max(x.earned-used, 0)
	if !x.behind {
		x.earned = 0
	}
	x.pause(now, used, x.unseen == e.shard.meta.Slots.Len(), e.publishesExpired())
	x.pausePrompts(now, left)
	x.requestWarmUp()
	if x.cold {
		x.rest, x.alone = now+coldRest, now+coldRest
	}
}

// expirePromptly adds a batch during a pause of the sweep. It visits only places in which fields of large hashes are
// due, so that all others still leave priority to requests.
func (e *Evaluator) expirePromptly(now int64) {
	x, left := &e.expiries, expireSteps
	e.expirePlaces(x.promptPlaces(now), &left)
	x.nextPrompt = x.afterVisited(x.nextPrompt)
	x.behind = x.behind || left <= 0
	x.pausePrompts(now, left)
	x.requestWarmUp()
}

// pausePrompts schedules the next batch for fields of large hashes. left is the work budget that the last batch has not
// used.
func (x *expiries) pausePrompts(now int64, left int) {
	switch {
	case x.cold:
		x.promptRest = now + coldRest
	case left > 0:
		x.promptRest = now + promptRest
	default:
		x.promptRest = now
	}
}

// expirePlaces deletes the expired keys of places, from their first markers on, until the work budget *left is used or
// a place must wait for its warm-up.
func (e *Evaluator) expirePlaces(firsts []expiring, left *int) {
	for group := range e.shard.expiryGroups(firsts, batchGroupSlots) {
		hasRoom := false
		e.shareScans(group, func(scan engine.ScanFunc) { hasRoom = e.expireGroup(scan, group, left) })
		if !hasRoom {
			return
		}
	}
}

// expireGroup is expirePlaces for places that share a scan. It reports whether the batch can go on.
func (e *Evaluator) expireGroup(scan engine.ScanFunc, group []expiring, left *int) bool {
	for _, first := range group {
		steps, isCold := e.stepsInMemory(e.shard.expirySpan(first.place, first.at), *left)
		if isCold {
			e.pending.logsTime = true // as for a place that rests
			return false
		}
		*left = steps
		e.expireIn(scan, first.place, first.at, left)
		if *left <= 0 {
			return false
		}
	}
	return true
}

// shareScans calls use with a function that scans the places of a group.
func (e *Evaluator) shareScans(group []expiring, use func(engine.ScanFunc)) {
	first, last := group[0].place, group[len(group)-1].place
	within := engine.Span{Start: e.shard.expirySpan(first, 0).Start, End: e.shard.expirySpan(last, 0).End}
	e.tx.fail(engine.ShareScans(e.tx.view.reader, within, use), "delete what has expired")
}

// pause schedules the next batch of the expiry sweep. used is the number of steps of the last batch. seen is
// set once the expiry markers of all slots are known, and subscribed if clients subscribe to events of expired keys,
// which shortens the pause.
func (x *expiries) pause(now int64, used int, seen, subscribed bool) {
	// The sweep has caught up. Wait until half a batch should be due, at the rate at which keys have just expired.
	if !x.behind && seen {
		x.rest = now + min(max((now-x.last)*expireSteps/2/int64(used+1), expireRest), expireInterval)
	}
	x.alone = x.rest
	// Client requests have priority. The sweep also waits a little longer before it gets a Raft entry of its own,
	// because it can probably share one with them.
	if x.busy {
		x.rest = max(x.rest, now+pauseWhileBusy(now-x.next))
		x.alone = max(x.rest, min(x.rest+expirePatience, now+expireInterval))
	}
	if subscribed {
		x.rest, x.alone = min(x.rest, now+expiredRest), min(x.alone, now+expiredRest)
	}
	x.last = now
	x.busy = false
}

// pauseWhileBusy returns the shortest pause between two batches of the expiry sweep while there are requests, if the
// oldest key has been due for lag milliseconds. The pause shrinks linearly as the sweep falls behind.
func pauseWhileBusy(lag int64) int64 {
	behind := min(max(lag-expireLag, 0), expireMaxLag-expireLag)
	return expireInterval - behind*(expireInterval-expireRest)/(expireMaxLag-expireLag)
}

// settle commits the progress of the expiry sweep, and computes when the next key expires. It must be called when the
// pending entry was proposed or turned out to be unnecessary. Progress is kept apart until then, because the keys of a
// discarded entry must be found again.
func (x *expiries) settle() {
	if x.visited == nil {
		return
	}
	for _, v := range x.visited {
		x.places[v.at] = v.place
	}
	x.visited, x.next, x.prompt, x.rebased = nil, never, 0, x.rebasing
	for i := range x.places {
		if first := x.places[i].first; first != 0 {
			x.next, x.prompt = min(x.next, first), earliest(x.prompt, x.places[i].prompt)
		}
	}
	// Some slots were not searched for expiry markers yet, so the sweep is due at once.
	if x.unseen < len(x.places)-slot.Single {
		x.next = 0
	}
}

// findExpiries finds the earliest expiry marker of each slot for a new leader, which knows of none. It continues where
// the last call stopped, and subtracts its work from the budget *left. Each seek stops at the first marker that it
// meets, so slots without markers cost nothing.
func (e *Evaluator) findExpiries(left *int) {
	x, slots := &e.expiries, *e.shard.meta.Slots
	if x.unseen == 0 {
		// The other databases are not searched here. Time 1 is long past, so the sweep will scan each of them.
		for database := 1; database <= slot.Single; database++ {
			if slots.Contains(slot.In(uint8(database), nil)) {
				e.expiries.record(e.shard, expiring{place: slots.Len() + database - 1, at: 1})
			}
		}
	}
	for x.unseen < slots.Len() && *left > 0 {
		span := e.shard.expirySpanOfSlots(x.unseen)
		_, isCold := e.stepsInMemory(span, 0)
		if isCold {
			return
		}
		*left -= placeSteps
		x.unseen = slots.Len()
		err := e.tx.view.reader.Scan(span, func(at, _ []byte) bool {
			_, expireAt, key, err := layout.SplitExpiryKey(at)
			e.tx.fail(err, "look for what expires")
			if err == nil {
				place := e.shard.expiryPlace(0, key)
				x.record(e.shard, expiring{place: place, at: expireAt})
				x.unseen = place + 1
			}
			return false
		})
		e.tx.fail(err, "look for what expires")
	}
}

// expireIn deletes the expired keys of one place, the expiry index of a slot or database, in the order of their expiry
// times, beginning at from, and within the work budget *left. It records the time of the first marker that remains, and
// when to scan the place again. Keys that a cross-shard transaction has locked are skipped, and so are the fields of
// reserved hashes.
func (e *Evaluator) expireIn(scan engine.ScanFunc, at int, from int64, left *int) {
	t, x, now := &e.tx, &e.expiries, e.pending.state.Time
	before := *left
	next := visited{at: at}
	var locked int64 // expiry time of the first skipped key, at which the next scan must start
	err := scan(e.shard.expirySpan(at, from), func(marker, value []byte) bool {
		database, expireAt, key, err := layout.SplitExpiryKey(marker)
		t.fail(err, "delete what has expired")
		if err != nil {
			return false
		}
		if expireAt > now || *left <= 0 || e.pending.bytes+e.pending.expired.Size() > maxSweptBytes {
			next.first = cmp.Or(locked, expireAt)
			return false
		}
		*left--
		if len(e.pending.locks) > 0 && e.pending.locks.OfKey(database, key) != nil ||
			bytes.Equal(value, []byte{fieldsMarker}) && e.isReserved(database, key) {
			locked = cmp.Or(locked, expireAt)
			return true
		}
		if !e.expireRecord(database, key, marker, value, left) {
			next.first = cmp.Or(locked, expireAt)
			return false
		}
		return t.failure == nil
	})
	next.first = cmp.Or(next.first, locked)
	t.fail(err, "delete what has expired")
	if next.first == 0 || next.first > now || locked != 0 {
		next.rest = now + restOf(now-from, before-*left)
		if e.publishesExpired() {
			next.rest = min(next.rest, now+expiredRest)
		}
	}
	// The scan has not reached the fields yet, or has left some. The next marker of a hash schedules it anew.
	if prompt := x.promptOf(at); prompt != 0 && next.first != 0 && prompt >= next.first && locked == 0 {
		next.prompt = prompt
	}
	*left -= placeSteps
	x.visited = append(x.visited, next)
}

// promptOf returns the prompt time of a place. The evaluator of a warm-up may have no places.
func (x *expiries) promptOf(at int) int64 {
	if x.places == nil {
		return 0
	}
	return x.places[at].prompt
}

// restOf returns for how long the expiry sweep skips a slot or database in which so many records have expired within a
// time. At that rate about placeGathers records expire meanwhile, which pays for the next scan.
func restOf(within int64, records int) int64 {
	if records < 2 {
		return placeRest
	}
	return min(within*placeGathers/int64(records-1), placeRest)
}

// expireRecord handles one due expiry marker, whose engine key and value are marker and value: it deletes the expired
// record and the marker. The marker always belongs to the current record, because whoever replaces a record deletes its
// marker. If the marker is for the fields of a hash, it deletes the expired fields instead, and returns false if the
// work budget *left did not cover them all.
func (e *Evaluator) expireRecord(database uint8, key, marker, value []byte, left *int) bool {
	if e.tx.refusal != nil { // an earlier record was damaged
		e.tx.begin()
	}
	// The marker was read from the engine, so entries that are not applied yet may have changed it.
	p, written := e.tx.view.pendingWrite(marker)
	if !written {
		p, written = e.tx.view.proposed(marker)
	}
	if written {
		if !p.present {
			return true // an entry that is not applied yet deletes the marker
		}
		value = p.value
	}
	if len(value) > 0 {
		e.expiries.recordsRead++
	}
	if len(value) > 0 && value[0] == fieldsMarker {
		return e.expireFields(database, bytes.Clone(key), bytes.Clone(marker), left)
	}
	// The value is subkeysMarker: the record must be read to delete its subkeys. Other records are deleted unread.
	if len(value) > 0 {
		e.tx.database, e.tx.last = database, found{}
		e.tx.Delete(bytes.Clone(key))
		return true
	}
	e.expiredKeys++
	e.pending.expired.Add(database, key, marker)
	e.tx.database = database
	e.tx.Event(keyevent.Expired, "expired", key)
	return true
}

// fieldsMarker is the value of an expiry marker for fields of a hash; such markers lie among those of records. The
// marker stays when the hash is deleted or changed, so that writes need not look for it. It only says when to look at
// the key.
const fieldsMarker = 2

// maxLooked is the largest number of fields for which a hash becomes absent as soon as all of them have expired. A
// larger hash stays until enough fields are deleted: looking at all of them would delay every command that names the
// key.
const maxLooked = 1024

// allFieldsExpired reports whether all fields of a hash have expired: then its key counts as absent, although the
// record is still stored.
func (t *tx) allFieldsExpired(key []byte, s katakv.Slot, r *layout.Record) bool {
	if at := layout.NextFieldExpiry(r); at == 0 || r.Size > maxLooked || !t.clock.reached(at) {
		return false
	}
	h := &elements{tx: t, key: key, kind: layout.KindHash, slot: s, record: *r, changing: true, looking: true}
	return collection.OpenMap(h).Len() == 0 && !h.damaged
}

// maxPurgedBytes limits the names of the fields that are deleted at a time, which may be large.
const maxPurgedBytes = 1 << 20

// expireFields deletes expired fields of a hash within the work budget *left, and the key if no field remains. It
// replaces the expiry marker that led to the hash with one for the next field to expire. It returns false if more
// fields have expired already.
func (e *Evaluator) expireFields(database uint8, key, marker []byte, left *int) bool {
	t := &e.tx
	t.begin()
	t.database = database
	e.pending.delete(marker)
	// Markers of fields outlive their hash, so the key may be gone or hold another type by now. A key whose own TTL has
	// run out is left to its own marker.
	if f := t.lookup(key); !f.stored || f.record.Kind != layout.KindHash || t.clock.expired(&f.record) {
		return true
	} else if !f.present {
		t.Delete(key)
		return true
	}
	before := e.pending.beginSavepoint()
	hash := &elements{tx: t, key: key, kind: layout.KindHash, slot: slot.In(database, key), changes: -1}
	m := collection.OpenMap(hash)
	purged := m.Purge(*left+1, maxPurgedBytes)
	*left -= purged
	m.Save()
	e.pending.endSavepoint(before, t.refusal == nil)
	e.pending.releaseSavepoints()
	if t.refusal != nil { // the hash is damaged: do not try again
		return true
	}
	if purged > 0 {
		t.Event(keyevent.Hash, "hexpired", key)
	}
	f := t.lookup(key)
	switch {
	case !f.stored:
		t.Event(keyevent.Generic, "del", key)
		return true
	case !f.present: // all remaining fields have expired
		t.Delete(key)
		return true
	}
	t.eval.records.putFieldsMarker(t.database, key, &f.record)
	next := layout.NextFieldExpiry(&f.record)
	return next == 0 || next > e.pending.state.Time
}
