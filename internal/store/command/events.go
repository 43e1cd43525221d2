package command

import "github.com/katakv/katakv/internal/base/keyevent"

// Functions that several commands use to report keyspace events through [Tx]'s Event. The events have Redis's names.

// NotifyDeleted reports that a key was deleted.
func NotifyDeleted(tx Tx, key []byte) { tx.Event(keyevent.Generic, "del", key) }

// NotifySet emits the keyspace events for a string that was set: "set", and "expire" if expires says that the command
// gave it a TTL. If expireAt has passed, the key is absent already, and "expired" follows.
func NotifySet(tx Tx, key []byte, expires bool, expireAt int64) {
	tx.Event(keyevent.String, "set", key)
	if expires {
		tx.Event(keyevent.Generic, "expire", key)
	}
	if expireAt != 0 && expireAt <= tx.Now() {
		tx.Event(keyevent.Expired, "expired", key)
	}
}

// NotifyRemoved reports that elements were removed, and that the key was deleted if none are left.
func NotifyRemoved(tx Tx, class keyevent.Classes, name string, key []byte, left int) {
	tx.Event(class, name, key)
	if left == 0 {
		NotifyDeleted(tx, key)
	}
}

// StoreResult stores the result of a command such as SUNIONSTORE. It deletes whatever the key holds, calls write to
// store a collection of size elements, and emits the keyspace event. If size is 0, it only deletes the key, as in
// Redis. It returns size as the reply.
func StoreResult(tx Tx, key []byte, class keyevent.Classes, event string, size int, write func()) Reply {
	existed := tx.Exists(key)
	if existed {
		tx.Delete(key)
	}
	switch {
	case size > 0:
		write()
		tx.Event(class, event, key)
	case existed:
		NotifyDeleted(tx, key)
	}
	return IntReply(int64(size))
}
