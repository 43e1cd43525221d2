package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
)

// errDatabaseFull refuses writes in Redis's words.
var errDatabaseFull = &katakv.Error{
	Code: katakv.CodeFull, Message: "command not allowed when used memory > 'maxmemory'.",
}

// mayExecute returns the reason why a command is refused whatever its keys hold, or nil.
func (t *tx) mayExecute(op *command.Operation) *katakv.Error {
	e := t.writer
	if e == nil {
		return nil
	}
	if t.sandbox != nil {
		t.sandbox.Demands.add(op)
	}
	if e.WriteRefusal != nil && e.draft.trial == nil && op.DeclaresWrites() {
		t.refuse(e.WriteRefusal) // also the transaction or script that contains the command
		return e.WriteRefusal
	}
	if len(e.Feeds) > 0 {
		if err := cdc.ChangesFeed(op, t.database, e.Feeds); err != nil {
			return err
		}
	}
	return t.mayGrow(op)
}

// mayGrow returns an error if a command may need more space in a database that is full.
func (t *tx) mayGrow(op *command.Operation) *katakv.Error {
	if t.writer != nil && t.databaseFull() && op.DenyOOM() {
		return errDatabaseFull
	}
	return nil
}

// databaseFull reports whether the current command sees its database as full. The commands of a part do not: they were
// checked before its trial, and must do the same when it is applied.
func (t *tx) databaseFull() bool {
	e := t.writer
	if t.sandbox != nil {
		return t.sandbox.limits.Full
	}
	return e.limited != nil && !t.locks.inPart && e.limited.full(t.database)
}

// full reports whether a database is over its limit and nothing can be evicted from it. The answer does not change
// while the commands of one entry are executed.
func (l *limited) full(database uint8) bool {
	return l.counts(database) && l.held.known && l.held.bytes[database] > l.limits[database].MaxBytes &&
		(l.limits[database].Eviction == placement.NoEviction || l.hands[database].barren)
}
