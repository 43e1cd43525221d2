package fanout

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/supervisor"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/lualib"
)

// Loaded scripts are stored in a database of their own. Nodes look there for scripts that they do not know.

// forwardInternal runs the operations of a SCRIPT or FUNCTION subcommand on the internal database that stores scripts
// or functions, instead of the client's database. All operations must name the same database. If the feature level is
// too low or an operation fails, it writes the error reply and returns false.
func (d Database) forwardInternal(r *control.Request, operations ...command.Operation) ([]router.Call, bool) {
	if !r.CheckLevel() {
		return nil, false
	}
	d.Number = operations[0].DB
	calls := d.Forward(operations...)
	for i := range calls {
		if reply := &calls[i].Reply; reply.Kind == command.ReplyError {
			r.Error(reply.Err)
			return nil, false
		}
	}
	return calls, true
}

// scriptLoad answers SCRIPT LOAD source. It checks the script and stores it under its SHA-1 hash in the replicated
// database of scripts, so that EVALSHA finds it on any node. The reply is the hash.
func (d Database) scriptLoad(r *control.Request) {
	source := r.Args[2]
	if r.Failed(scripting.CheckSource(source)) {
		return
	}
	hash := lualib.Hash(source)
	if _, ok := d.forwardInternal(r, scripting.StoredScripts("set", []byte(hash), source)); ok {
		r.W.BulkString(hash)
	}
}

// scriptKey returns the key under which the script with a hash is stored. A hash that is too long for a key becomes the
// empty key, which no script has either.
func scriptKey(hash []byte) []byte {
	if len(hash) > katakv.MaxKeyBytes {
		return nil
	}
	return bytes.ToLower(hash)
}

// scriptExists answers SCRIPT EXISTS sha1 [sha1 ...] with 1 or 0 for each hash, by looking it up as a key in the
// replicated database of scripts, and then in the caches of the nodes.
func (d Database) scriptExists(r *control.Request) {
	var operations []command.Operation
	for _, hash := range r.Args[2:] {
		operations = append(operations, scripting.StoredScripts("exists", scriptKey(hash)))
	}
	calls, ok := d.forwardInternal(r, operations...)
	if !ok {
		return
	}
	r.W.ArrayHeader(len(calls))
	for i := range calls {
		exists := calls[i].Reply.Int
		if exists == 0 && d.peerScript(r.Args[2+i]) != nil {
			exists = 1
		}
		r.W.Int(exists)
	}
}

// peerScript returns a script that EVAL has brought to another node, or nil.
func (d Database) peerScript(hash []byte) []byte {
	if d.Port.FindPeerScript == nil || len(hash) != lualib.HashLength {
		return nil
	}
	return d.Port.FindPeerScript(d.Port.Context, scriptKey(hash))
}

// scriptShow answers SCRIPT SHOW sha1 with the source of a loaded script, from the replicated database of scripts.
func (d Database) scriptShow(r *control.Request) {
	calls, ok := d.forwardInternal(r, scripting.StoredScripts("get", scriptKey(r.Args[2])))
	if !ok {
		return
	}
	if calls[0].Reply.Kind == command.ReplyBulk {
		r.W.Bulk(calls[0].Reply.Bulk)
		return
	}
	source := d.peerScript(r.Args[2])
	if source == nil {
		r.W.Error("NOSCRIPT No matching script.")
		return
	}
	r.W.Bulk(source)
}

// scriptFlush answers SCRIPT FLUSH [ASYNC | SYNC] by emptying the replicated database of scripts, and the caches of
// all nodes. The option is validated as in Redis, and has no effect.
func (d Database) scriptFlush(r *control.Request) {
	if len(r.Args) > 3 ||
		len(r.Args) == 3 && !control.EqualFold(r.Args[2], "async") && !control.EqualFold(r.Args[2], "sync") {
		r.Fail("SCRIPT FLUSH only support SYNC|ASYNC option")
		return
	}
	_, ok := d.forwardInternal(r, scripting.StoredScripts("flushdb"))
	if !ok {
		return
	}
	if flush := d.Port.FlushPeerScripts; flush != nil {
		flush(d.Port.Context)
	}
	r.OK()
}

// scriptKill answers SCRIPT KILL and FUNCTION KILL.
func (d Database) scriptKill(r *control.Request) {
	err := supervisor.ErrNotBusy
	if kill := d.Port.KillScripts; kill != nil {
		err = kill(d.Port.Context, r.Spec.Parent().Name == "function")
	}
	if !r.Failed(err) {
		r.OK()
	}
}

var errFunctionsReadOnly = katakv.Errorf(katakv.CodeClosed,
	"the cluster is read-only: allow writes with 'katakv set read-only=false'")

// function answers a subcommand of FUNCTION by running it on the internal database that stores function libraries.
// Nodes cache the libraries for scripting.FunctionsLease. The reply to a change is therefore delayed until those leases
// have expired, so that no node calls the old functions afterwards.
func (d Database) function(r *control.Request) {
	op, err := r.Spec.Operation(r.Args)
	if r.Failed(err) {
		return
	}
	if op.Writes() && r.Topology.Map.Settings.ReadOnly {
		r.Error(errFunctionsReadOnly)
		return
	}
	op.DB = slot.Functions
	calls, ok := d.forwardInternal(r, op)
	if !ok {
		return
	}
	if op.Writes() {
		// The extra quarter allows for clocks that run at different speeds.
		clock.SleepUnless(d.Port.Context.Done(), scripting.FunctionsLease+scripting.FunctionsLease/4)
	}
	r.Reply(&calls[0].Reply)
}
