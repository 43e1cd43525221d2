package kv

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// verdict says whether the current command is refused. All components of a [tx] share one, so that commands need not
// check for an error after each read.
type verdict struct {
	// refusal is the error with which the current command is refused, whatever reply its function returns. failure is
	// the error that fail has recorded.
	refusal *katakv.Error
	failure error
}

// refuse makes the current command fail with err. The first error counts.
func (v *verdict) refuse(err *katakv.Error) {
	if v.refusal == nil {
		v.refusal = err
	}
}

// Refuse implements [command.Tx].
func (v *verdict) Refuse(err *katakv.Error) { v.refuse(err) }

// fail refuses the current command because of an error that is not the client's, unless err is nil. The first one
// counts. An [Evaluator] also returns the error, and the node must stop, because the state cannot be trusted. [Answers]
// only reply with it, and continue with the next read. The exception is [engine.ErrNotCached], after which the command
// is repeated.
func (v *verdict) fail(err error, doing string) {
	switch {
	case err == nil || v.failure != nil:
	case errors.Is(err, engine.ErrNotCached):
		v.failure = engine.ErrNotCached
		v.refuse(errNotCached)
	default:
		v.failure = fmt.Errorf("%s: %w", doing, err)
		v.refuse(katakv.Errorf(katakv.CodeInternal, "%v", v.failure))
	}
}

// view reads engine keys through three layers: the pending entry, the proposed entries, and the engine.
type view struct {
	*verdict
	pending *pendingEntry // nil outside an evaluator, like overlay
	overlay *overlay
	reader  engine.Reader
	// waiting is the usual reader while [Options.Cached] has replaced it, and else nil.
	waiting engine.Reader
	// loader is [Options.Loader] while the command may switch to its cached reader, and else nil.
	loader engine.Loader
	meta   *layout.Meta // of the applied state
	// warmsUp is set if the results are discarded: see [WarmUp].
	warmsUp bool
	// ahead, unless nil, prepares the reads of several subkeys.
	ahead AheadReader
}

// storesAny reports whether the engine holds a key in a span.
func (v *view) storesAny(span engine.Span) (found bool) {
	v.fail(v.reader.Scan(span, func(_, _ []byte) bool { found = true; return false }), "look for keys")
	return found
}

// raw returns the value under an engine key, including writes that are not applied yet.
func (v *view) raw(key []byte) (value []byte, present bool) {
	if p, ok := v.pendingWrite(key); ok {
		return p.value, p.present
	}
	return v.readBeforePending(key, engine.Reader.Get)
}

// readBeforePending returns the value under an engine key without the pending entry's writes of that key: from the
// newest proposed entry that changes it, or else from the engine. get is the method that reads the engine. An I/O error
// fails the command, and the key is reported as absent.
func (v *view) readBeforePending(
	key []byte, get func(engine.Reader, []byte) ([]byte, error),
) (value []byte, present bool) {
	if p, ok := v.proposed(key); ok {
		return p.value, p.present
	}
	reader := v.reader
	if v.loader != nil && v.loader.WaitsForDisk() {
		reader = v.loader.Cached()
	}
	value, err := get(reader, key)
	if errors.Is(err, engine.ErrNotFound) {
		return nil, false
	}
	if err != nil {
		v.fail(err, fmt.Sprintf("read %q", key))
	}
	return value, err == nil
}

// pendingWrite returns what the pending entry writes under an engine key, which must not be a record's. It returns
// false if the entry does not write the key.
func (v *view) pendingWrite(key []byte) (keyEffect, bool) {
	if v.pending == nil {
		return keyEffect{}, false
	}
	d := v.pending
	if at, ok := d.find(key); ok {
		return keyEffect{present: d.list[at].Effect == layout.EffectPut, value: d.list[at].Value}, true
	}
	return keyEffect{}, d.hides(key)
}

// proposed returns what proposed entries, which are not applied yet, write under an engine key. If the pending entry
// deletes a range with the key, that counts instead. It returns false if the engine's value is up to date.
func (v *view) proposed(key []byte) (keyEffect, bool) {
	if v.pending == nil {
		return keyEffect{}, false
	}
	if v.pending.hides(key) {
		return keyEffect{}, true
	}
	return v.overlay.find(key)
}

// isApplied reports whether neither the pending entry nor a proposed one writes a record. The engine then has the
// latest state of its subkeys too, because each change of those writes the record.
func (v *view) isApplied(recordKey []byte) bool {
	_, isPending := v.pending.find(recordKey)
	_, isProposed := v.proposed(recordKey)
	return !isPending && !isProposed
}

// subkeyGetter returns the method that reads subkeys from the engine. Read-only commands go through the value cache,
// because what they read is likely to be read again. Commands that write bypass it, because they are about to change
// the subkey.
func (v *view) subkeyGetter() func(engine.Reader, []byte) ([]byte, error) {
	if v.pending == nil {
		return engine.Reader.GetShared
	}
	return engine.Reader.Get
}

// sortedRecords holds the engine keys of the records that the proposed entries and the first upTo writes of the pending
// entry write or delete.
type sortedRecords struct {
	tree *subkeytree.Tree
	upTo int
	// While each walk starts after the previous one, keys before from are left out: a SCAN loop mostly writes keys that
	// it has passed. It is empty once a walk has gone back.
	from string
}

func (s *sortedRecords) add(kind layout.Effect, key, _ []byte) {
	if layout.IsRecordKey(key) && kind != layout.EffectDeleteRange && string(key) >= s.from {
		s.tree.ReplaceOrInsert(subkeytree.Subkey{Key: key})
	}
}

// unapplied returns the records in a span that the proposed entries or the pending entry write or delete. A walk over
// keys merges them into its scan of the engine. Each call sorts only the writes since the last one.
func (v *view) unapplied(span engine.Span) *subkeytree.Cursor {
	if v.pending == nil {
		return subkeytree.NewCursor(nil, span, false)
	}
	s, from := v.pending.others.records, string(span.Start)
	if s != nil && from < s.from {
		s, from = nil, ""
	}
	if s == nil {
		s = &sortedRecords{tree: subkeytree.New(), from: from}
		for i := range v.overlay.layers {
			v.overlay.layers[i].each(s.add)
		}
		v.pending.others.records = s
	} else if s.from != "" {
		s.from = from
	}
	for ; s.upTo < len(v.pending.list); s.upTo++ {
		s.add(v.pending.list[s.upTo].Effect, v.pending.list[s.upTo].Key, nil)
	}
	return subkeytree.NewCursor(s.tree, span, false)
}

// cleared reports whether an unapplied range deletion includes a key.
func (v *view) cleared(key []byte) bool {
	return v.pending != nil && (within(v.pending.cleared, key) ||
		slices.ContainsFunc(v.overlay.cleared, func(c clearing) bool { return within(c.spans, key) }))
}

// remembered returns the stored request with an id, even if its retention time is over.
func (v *view) remembered(id layout.RequestID) (r layout.Request, found bool) {
	data, found := v.raw(id.Key())
	if !found {
		return layout.Request{}, false
	}
	r, err := layout.DecodeRequest(data)
	v.fail(err, fmt.Sprintf("read request %q", id.ID))
	return r, err == nil
}
