package expiry

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

const (
	// taskSize is how many adjacent slots one task visits, or how many records it reads. The slots share the start of
	// their scans, which looks into each layer of the engine.
	taskSize = 32
	// taskBytes limits the names of subkeys that one task keeps. It leaves further ones to the core.
	taskBytes = 256 << 10
	// surveyPlaces is how many places with markers one search of a new leader finds: more than the next one can visit.
	surveyPlaces = searchKeys / placeKeys
)

// Key is a key, or some fields of a hash, that a search has found expired.
type Key struct {
	Database uint8
	Name     []byte
	Marker   Marker
	// OfFields is set if the marker is that of fields.
	OfFields bool
	// MarkerKey and RecordKey are engine keys.
	MarkerKey, RecordKey []byte

	// Prepared is set if deleting the marker, the record and Subkeys deletes the key, provided that no unapplied entry
	// writes it. Otherwise the core must read the record.
	Prepared bool
	Subkeys  [][]byte
	// Bytes is the size of the record and the subkeys, if [SearchOptions.Measures] has asked for it, and else zero.
	Bytes int

	readsRecord bool
	hash        uint64 // of RecordKey
}

// SearchOptions are the state of the shard that decides what a search does.
type SearchOptions struct {
	// Following is set on a standby, which must not delete expired keys: the primary may have extended their TTLs.
	Following bool
	// Measures says for which databases the size of keys is needed.
	Measures [layout.Databases]bool
	// Rehearse does with loading what the core will do with a key that is not prepared, and discards the result.
	Rehearse func(k *Key, steps int, loading engine.Reader)
}

// Readers are the means of a search.
type Readers struct {
	// Engine may change during the search, but must show all entries that were applied when the search began.
	Engine engine.Reader
	// Load calls rehearse with [engine.Loader.Loading], and survives its panic: it reads a state that may be
	// inconsistent. Load is nil unless reads wait for the disk.
	Load func(rehearse func(loading engine.Reader))
	// RunAll runs tasks, possibly in parallel, and returns when all have ended. Nil runs them one after the other.
	RunAll func(tasks []func())
}

// Search reads what the deletion of some expired keys needs.
type Search struct {
	Shard katakv.ShardID

	options SearchOptions
	slots   slot.Range
	until   int64
	steps   int // of the batch that will probably take the keys
	visits  []visit
	// surveyFrom is the engine key from which a new leader looks for places with markers; nil: it knows all.
	surveyFrom []byte

	surveyed []Marker
	keys     []*Key
}

// Run does the search. It may take long, and belongs outside the core. An error means that the node must stop.
func (s *Search) Run(r Readers) error {
	groups := s.groupVisits()
	found := make([][]*Key, len(groups))
	tasks := []func() error{func() error { return s.survey(r.Engine) }}
	for i, group := range groups {
		tasks = append(tasks, func() (err error) {
			found[i], err = s.visitGroup(r.Engine, group)
			return err
		})
	}
	err := r.run(tasks)
	if err != nil {
		return err
	}
	s.keys, tasks = slices.Concat(found...), nil
	unread := slices.DeleteFunc(slices.Clone(s.keys), func(k *Key) bool { return !k.readsRecord })
	for keys := range slices.Chunk(unread, taskSize) {
		tasks = append(tasks, func() error { return s.prepareAll(r, keys) })
	}
	return r.run(tasks)
}

func (r Readers) run(tasks []func() error) error {
	errs, calls := make([]error, len(tasks)), make([]func(), len(tasks))
	for i, task := range tasks {
		calls[i] = func() { errs[i] = task() }
	}
	if r.RunAll != nil {
		r.RunAll(calls)
	} else {
		for _, call := range calls {
			call()
		}
	}
	err := errors.Join(errs...)
	if err != nil {
		return fmt.Errorf("search for expired keys: %w", err)
	}
	return nil
}

// survey finds the first marker of the next places that have any. It seeks past each, so empty ones cost nothing.
func (s *Search) survey(r engine.Reader) error {
	var malformed error
	record := func(key, _ []byte) bool {
		database, at, name, err := layout.SplitExpiryKey(key)
		if err != nil {
			malformed = err
			return false
		}
		place := PlaceOf(s.slots, database, name)
		s.surveyed = append(s.surveyed, Marker{Place: place, At: at})
		s.surveyFrom = place.Span(s.slots, at).End
		return len(s.surveyed) < surveyPlaces
	}
	if s.surveyFrom == nil {
		return nil
	}
	// The markers of the other databases sort before those of database 0, so one position serves both spans.
	for _, prefix := range []byte{layout.PrefixExpiry - layout.Capital, layout.PrefixExpiry} {
		span := layout.SlotSpan(prefix, s.slots)
		if bytes.Compare(s.surveyFrom, span.Start) > 0 {
			span.Start = s.surveyFrom
		}
		err := engine.ScanSkipping(r, span, record, func([]byte) []byte { return s.surveyFrom })
		err = errors.Join(err, malformed)
		if err != nil || len(s.surveyed) == surveyPlaces {
			return err
		}
	}
	s.surveyFrom = nil
	return nil
}

// groupVisits divides the visits into runs of nearby slots. Each other database is a group by itself.
func (s *Search) groupVisits() (groups [][]visit) {
	for rest := s.visits; len(rest) > 0; {
		end := min(rest[0].place+taskSize, Place(s.slots.Len()))
		size := 1
		for size < len(rest) && rest[size].place < end {
			size++
		}
		groups, rest = append(groups, rest[:size]), rest[size:]
	}
	return groups
}

func (s *Search) visitGroup(r engine.Reader, group []visit) (keys []*Key, err error) {
	first, last := group[0].place, group[len(group)-1].place
	within := engine.Span{Start: first.Span(s.slots, 0).Start, End: last.Span(s.slots, 0).End}
	shareErr := engine.ShareScans(r, within, func(scan engine.ScanFunc) {
		for i := 0; i < len(group) && err == nil; i++ {
			keys, err = s.appendExpired(keys, scan, &group[i])
		}
	})
	return keys, errors.Join(err, shareErr)
}

// appendExpired visits one place.
func (s *Search) appendExpired(keys []*Key, scan engine.ScanFunc, v *visit) ([]*Key, error) {
	span := v.place.Span(s.slots, v.from)
	if v.resume != nil {
		span.Start = v.resume
	}
	v.from, v.resume = 0, nil
	var malformed error
	err := scan(span, func(marker, value []byte) bool {
		database, at, name, err := layout.SplitExpiryKey(marker)
		switch {
		case err != nil:
			malformed = err
			return false
		case at > s.until || v.found == v.limit:
			v.from, v.resume = at, bytes.Clone(marker)
			return false
		}
		k := &Key{Database: database, Marker: Marker{Place: v.place, At: at}, OfFields: layout.IsFieldsMarker(value)}
		k.MarkerKey, k.RecordKey = bytes.Clone(marker), layout.AppendRecordKey(nil, database, name)
		k.Name, k.hash = layout.ClientKey(k.RecordKey), xxh3.Hash(k.RecordKey)
		// A marker without a value belongs to a record without subkeys.
		k.readsRecord = len(value) > 0 || s.measures(database)
		k.Prepared = !k.readsRecord
		keys = append(keys, k)
		v.found++
		return true
	})
	return keys, errors.Join(err, malformed)
}

func (s *Search) measures(database uint8) bool {
	return int(database) < layout.Databases && s.options.Measures[database]
}

func (s *Search) prepareAll(r Readers, keys []*Key) error {
	budget := taskBytes
	for _, k := range keys {
		// The cache of values keeps the record, in case the core needs it.
		data, err := r.Engine.GetShared(k.RecordKey)
		if errors.Is(err, engine.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		record, err := layout.DecodeRecord(data)
		if err != nil {
			continue // the core deletes a damaged record
		}
		k.Marker.Urgent = k.OfFields && record.MayHaveSubkeys()
		if !k.OfFields && !record.IsLarge() && record.ExpireAt == k.Marker.At {
			budget, err = s.prepare(r.Engine, k, &record, budget)
		}
		if err != nil {
			return err
		}
		coreReadsSubkeys := !k.Prepared && record.MayHaveSubkeys()
		if coreReadsSubkeys && r.Load != nil {
			r.Load(func(loading engine.Reader) { s.options.Rehearse(k, s.steps, loading) })
		}
	}
	return nil
}

// prepare lists the subkeys of a record that is not large, and returns what their names leave of a budget of bytes.
func (s *Search) prepare(r engine.Reader, k *Key, record *layout.Record, budget int) (int, error) {
	of := record.ValueID(k.Database, layout.SlotOf(k.RecordKey))
	subkeys, unknown := record.Subkeys(of)
	measures := s.measures(k.Database)
	if measures && record.MayHaveSubkeys() {
		subkeys, unknown = nil, of.Span() // their sizes are not known either
	}
	size := len(k.RecordKey) + record.Bytes()
	if unknown.Start != nil {
		err := r.Scan(unknown, func(key, value []byte) bool {
			subkeys = append(subkeys, bytes.Clone(key))
			size += len(key) + len(value)
			budget -= len(key)
			return budget >= 0
		})
		if err != nil || budget < 0 {
			return budget, err
		}
	}
	k.Prepared, k.Subkeys = true, subkeys
	if measures {
		k.Bytes = size
	}
	return budget, nil
}
