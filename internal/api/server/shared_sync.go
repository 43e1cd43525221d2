package server

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/dispatch"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// The writes of one batch share a sync anyway. On a lone node, those of consecutive batches and control commands do so
// too, from the first of them until the connection sends replies; see package sharedsync. That can delay other clients,
// so it begins only if it saves a sync.

// shareSyncAround begins a shared sync if the control command that has ended a batch separates two writes, or is one of
// them.
func (c *conn) shareSyncAround(w *workspace) {
	if w.control == nil || !c.mayBeginSharedSync() {
		return
	}
	before, itself := router.AnyWrites(w.calls), mayWrite(w.control)
	if c.transaction.open {
		itself = c.endsTransaction(w.control, w.controlArgs) &&
			slices.ContainsFunc(c.transaction.commands, func(q queuedCommand) bool { return mayWrite(q.spec) })
	}
	switch {
	case before && (itself || c.writeMayFollow()):
		c.beginSharedSync(w.calls)
	case itself && c.writeMayFollow():
		c.beginSharedSync([]router.Call{{Operation: c.withoutPrefixes(w.control, w.controlArgs)}})
	}
}

// shareSyncBetween begins a shared sync if calls that must run one after the other both write.
func (c *conn) shareSyncBetween(first, rest []router.Call) {
	if c.mayBeginSharedSync() && router.AnyWrites(first) && router.AnyWrites(rest) {
		c.beginSharedSync(first)
	}
}

func (c *conn) mayBeginSharedSync() bool {
	return c.sharedWrite == nil && c.server.config.SyncGate.Available()
}

// beginSharedSync begins a shared sync with the first write among calls, or with a control command.
func (c *conn) beginSharedSync(calls []router.Call) {
	first := max(0, slices.IndexFunc(calls, func(call router.Call) bool { return call.Operation.Writes() }))
	c.sharedWrite = &router.Call{Operation: calls[first].Operation, Multi: calls[first].Multi}
	c.server.config.SyncGate.Begin()
}

// mayWrite reports whether a command may add to the log, also by storing a script or as the prefix of another command.
func mayWrite(spec *command.Spec) bool {
	return spec.Flags.Has(command.SpecWrite) || spec.Group == command.GroupScripting || spec.CommandAt > 0
}

// writeMayFollow looks for a write in the input after the command that was parsed last.
func (c *conn) writeMayFollow() bool {
	defer c.parser.Rewind(c.parser.Bookmark())
	for args := c.parser.Lookahead(); args != nil; args = c.parser.Lookahead() {
		if spec, refusal := c.resolve(args); refusal == nil && mayWrite(spec) {
			return true
		}
	}
	return c.parser.Pending() // an inline command
}

// awaitDurable must precede all output. It ends the connection's shared sync, or else waits for those of others.
func (c *conn) awaitDurable() *katakv.Error {
	write := c.sharedWrite
	if write == nil {
		return c.server.config.SyncGate.Await(c.server.ctx)
	}
	c.sharedWrite = nil
	err := c.server.config.SyncGate.End(c.server.ctx)
	c.meter.Finish(&dispatch.Tally{Args: clientArgs(write), OnlyTime: true}, []router.Call{*write})
	return err
}
