package server

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// Two databases lie in two shards in most cases, so SWAPDB has to copy them. It reads all keys of both, and writes each
// into the other database, in a transaction that does nothing if one of them has changed meanwhile.

const (
	// maxSwappedKeys and maxSwappedBytes limit both databases together. Each gets all its changes in one entry of its
	// shard's log, and the shard serves nobody else while it executes them.
	maxSwappedKeys, maxSwappedBytes = 50_000, 32 << 20
	// swapAttempts is how often SWAPDB begins, if other clients write to the databases meanwhile.
	swapAttempts = 5
	// swapReads is how many keys are read at a time.
	swapReads = 256
)

var (
	errSwapSpread = katakv.Errorf(katakv.CodeUnsupported, "SWAPDB takes the databases 1 to 15: "+
		"database 0 is spread over all nodes, unless plain-database-0=single is set")
	errSwapLarge = katakv.Errorf(katakv.CodeTooLarge, "SWAPDB copies the databases, and takes %d keys and %d MiB "+
		"together at most; nothing was changed: let clients SELECT the other one", maxSwappedKeys, maxSwappedBytes>>20)
	errSwapChanging = katakv.Errorf(katakv.CodeTryAgain,
		"other clients have changed the databases all the time; nothing was changed: stop the writers, and try again")
)

// swaps lets a process answer one SWAPDB at a time, which bounds the memory for copies.
var swaps = make(chan struct{}, 1)

// swapDatabases is SWAPDB index1 index2.
func (r *request) swapDatabases() {
	first, second, err := r.parseSwap()
	if r.failed(err) {
		return
	}
	if !r.awaitPause(true) {
		r.closing = true
		return
	}
	if first == second || !r.failedWith(r.swap(first, second)) {
		r.ok()
	}
}

// parseSwap returns the numbers that operations use for the two databases.
func (r *request) parseSwap() (first, second uint8, err *katakv.Error) {
	a, errFirst := command.ParseDatabase(r.args[1])
	b, errSecond := command.ParseDatabase(r.args[2])
	first, second = r.internalDatabase(uint8(a)), r.internalDatabase(uint8(b))
	switch {
	case r.server.clustered():
		err = katakv.Errorf(katakv.CodeInvalid, "SWAPDB is not allowed in cluster mode")
	case errFirst != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid first DB index")
	case errSecond != nil:
		err = katakv.Errorf(katakv.CodeInvalid, "invalid second DB index")
	case !command.DatabaseExists(a) || !command.DatabaseExists(b):
		err = command.ErrNoDatabase
	case !r.writesAnywhere(r.topology):
		err = errOneDatabase
	case first != second && min(first, second) == 0:
		err = errSwapSpread
	}
	return first, second, err
}

func (r *request) swap(first, second uint8) error {
	select {
	case swaps <- struct{}{}:
		defer func() { <-swaps }()
	case <-r.server.ctx.Done():
		return errStopping
	}
	for range swapAttempts {
		a, b := &databaseCopy{database: first}, &databaseCopy{database: second}
		if err := r.copyDatabase(a, b); err != nil {
			return err
		}
		if err := r.copyDatabase(b, a); err != nil {
			return err
		}
		batch := router.Batch{
			Atomic: &router.Atomic{Watched: []command.WatchedIn{a.watched(), b.watched()}},
			Calls:  slices.Concat(a.replaceBy(b), b.replaceBy(a)), Session: &r.reads.session, Client: r.conn,
		}
		r.server.config.Backend.Run(r.server.ctx, batch)
		switch {
		case batch.Atomic.Err != nil:
			return batch.Atomic.Err
		case !batch.Atomic.Changed:
			return nil
		}
	}
	return errSwapChanging
}

// databaseCopy holds all keys of a database.
type databaseCopy struct {
	database uint8
	keys     []leaving
	bytes    int
}

// copyDatabase reads all keys of a database. The limits hold for it and the other one together.
func (r *request) copyDatabase(c, other *databaseCopy) error {
	home := slot.In(c.database, nil)
	list := command.ListRange(slot.Range{First: home, Last: home}, []byte("*"), maxSwappedBytes, maxSwappedKeys+1)
	page, refusal := pageOf(&r.forwardIn(c.database, list)[0].Reply)
	switch {
	case refusal != nil && refusal.Code != katakv.CodeTooLarge:
		return refusal
	case refusal != nil || int(page.Count)+len(other.keys) > maxSwappedKeys:
		return errSwapLarge
	}
	for names := slices.Collect(page.Keys.All()); len(names) > 0; {
		reads := make([]command.Operation, min(len(names), swapReads))
		for i := range reads {
			reads[i] = readLeaving(c.database, names[i])
		}
		for i, call := range r.forwardIn(c.database, reads...) {
			if i > 0 && noRoom(&call.Reply) {
				break
			}
			key, exists, err := leavingKey(names[0], &call.Reply)
			if err != nil {
				return err
			}
			if names = names[1:]; exists {
				c.keys, c.bytes = append(c.keys, key), c.bytes+len(key.Key)+len(key.Payload)
			}
		}
		if c.bytes+other.bytes > maxSwappedBytes {
			return errSwapLarge
		}
	}
	return nil
}

// watched returns the condition that the database has these keys and no others.
func (c *databaseCopy) watched() command.WatchedIn {
	w := command.WatchedIn{DB: c.database, AllKeys: true}
	for i := range c.keys {
		w.Revision = command.AddToDigest(w.Revision, c.keys[i].Key, c.keys[i].revision)
	}
	return w
}

// replaceBy returns the writes that give the database the keys of the other one.
func (c *databaseCopy) replaceBy(other *databaseCopy) (writes []router.Call) {
	write := func(key, payload []byte, expireAt int64) {
		op := command.Rewrite(key, payload, expireAt, nil)
		op.DB, op.AllowOOM = c.database, true
		writes = append(writes, router.Call{Operation: op})
	}
	for i := range c.keys {
		write(c.keys[i].Key, nil, 0)
	}
	if len(c.keys)+len(other.keys) == 0 { // deletes nothing, but makes a read-only cluster refuse the command
		write([]byte("absent"), nil, 0)
	}
	for i := range other.keys {
		write(other.keys[i].Key, other.keys[i].Payload, other.keys[i].Expires)
	}
	return writes
}
