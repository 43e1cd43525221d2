package executor

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/workspace"
)

const (
	// maxSwappedKeys and maxSwappedBytes limit both databases together. Each gets all its changes in one entry of its
	// shard's log, and the shard serves nobody else while it executes them.
	maxSwappedKeys, maxSwappedBytes = 50_000, 32 << 20
	// swapReads is how many keys are read at a time.
	swapReads = 256
)

var errSwapLarge = katakv.Errorf(katakv.CodeTooLarge, "SWAPDB copies the databases, and is limited to %d keys and %d "+
	"MiB in total; nothing was changed: let clients SELECT the other one", maxSwappedKeys, maxSwappedBytes>>20)

// swap holds the two databases of a SWAPDB. It needs every value whole, so it uses no workspace.
type swap [2]databaseCopy

type databaseCopy struct {
	database uint8
	unread   [][]byte
	// deletions remove the keys that were read from this database, and copies write them to the other one.
	deletions, copies []command.Operation
	digest            katakv.Revision
	bytes             int
}

// swapDatabases executes SWAPDB by copying: it reserves both databases, lists their keys, reads all values, and commits
// the exchange if neither database has changed meanwhile.
func (l *Lane) swapDatabases(m *member) {
	m.result = workspace.Result{Replies: []command.Reply{command.OKReply()}}
	s := m.swap
	listings := make([]command.Operation, len(s))
	for i := range s {
		s[i] = databaseCopy{database: s[i].database}
		home := slot.In(s[i].database, nil)
		// All keys of such a database are in one slot. Listing one key more than the limit reveals an excess.
		listings[i] = inDatabase(s[i].database,
			keyspace.ListRange(slot.Range{First: home, Last: home}, []byte("*"), maxSwappedBytes, maxSwappedKeys+1))
	}
	l.reserveForLong(func() {
		l.ask(listings, func(calls []router.Call) { l.copyDatabases(s, s.takeListings(calls)) })
	})
}

// takeListings stores the key lists of the two databases of a SWAPDB, from the replies to the listings. It returns
// errSwapLarge if they have too many keys together, or if a listing was itself too large.
func (s *swap) takeListings(calls []router.Call) *katakv.Error {
	if err := firstError(calls); err != nil && err.Code != katakv.CodeTooLarge {
		return err
	}
	keys := int64(0)
	for i := range s {
		page, err := keyspace.DecodeKeyPage(&calls[i].Reply)
		if keys += page.Count; err != nil || keys > maxSwappedKeys {
			return errSwapLarge
		}
		s[i].unread = slices.Collect(page.Keys.All())
	}
	return nil
}

// copyDatabases is the loop of SWAPDB: each call reads the values of the next keys, and is called again with the result
// of that step in err. When all keys are read, it commits one transaction that deletes them and writes each to the
// other database.
func (l *Lane) copyDatabases(s *swap, err *katakv.Error) {
	from, to := &s[0], &s[1]
	if len(from.unread) == 0 {
		from, to = to, from
	}
	switch {
	case err != nil:
		l.failed(err)
	case from.bytes+to.bytes > maxSwappedBytes:
		l.failed(errSwapLarge)
	case !l.hold(from.bytes + to.bytes):
		l.retry()
	case len(from.unread) == 0:
		// All deletions come first, because both databases may have a key of the same name.
		writes := slices.Concat(from.deletions, to.deletions, from.copies, to.copies)
		if len(writes) == 0 { // a read-only cluster must still refuse the command
			writes = append(writes, rewrite(from.database, []byte("absent"), nil, 0))
		}
		l.commit([]txn.WatchedIn{from.watched(), to.watched()}, writes)
	default:
		reads := make([]command.Operation, min(len(from.unread), swapReads))
		for i := range reads {
			reads[i] = kata.DumpRecord(from.database, from.unread[i])
		}
		l.renew(func() {
			l.send(reads, nil, func(calls []router.Call) { l.copyDatabases(s, from.take(calls, to.database)) })
		})
	}
}

// take processes the values that SWAPDB has read from one database. For each key that still exists, it adds a deletion
// here and a copy in the target database, and updates the digest by which the commit detects changes. Keys whose reads
// the shard has postponed stay unread, for the next round. If even the first is postponed, that is an error.
func (c *databaseCopy) take(calls []router.Call, target uint8) *katakv.Error {
	for i := 0; i < len(calls) && (i == 0 || !calls[i].Postponed()); i++ {
		key := c.unread[0]
		record, exists, err := kata.DecodeDumpedRecord(&calls[i].Reply)
		if err != nil {
			return err
		}
		if c.unread = c.unread[1:]; exists {
			c.deletions = append(c.deletions, rewrite(c.database, key, nil, 0))
			c.copies = append(c.copies, rewrite(target, key, record.Value, record.ExpireAt))
			c.digest, c.bytes = txn.AddToDigest(c.digest, key, record.Revision), c.bytes+len(key)+len(record.Value)
		}
	}
	return nil
}

// watched returns the condition that the database has the keys that were read, and no others.
func (c *databaseCopy) watched() txn.WatchedIn {
	return txn.WatchedIn{DB: c.database, AllKeys: true, Watched: txn.Watched{Revision: c.digest}}
}

func rewrite(database uint8, key, payload []byte, expireAt int64) command.Operation {
	op := keyspace.Rewrite(key, payload, expireAt, nil)
	op.DB, op.AllowOOM = database, true
	return op
}
