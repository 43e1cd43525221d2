package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/ops/redisdata/migrate"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const (
	// migratedAtOnce is how many keys MIGRATE reads, sends and deletes at a time. More save little time.
	migratedAtOnce = 64
	// migrationTries is how often a key is copied again that changes before it can be deleted here.
	migrationTries = 10
)

// migration is a MIGRATE that is being answered.
type migration struct {
	*request
	keyspace.Migration
	// other is the connection to the target server; nil: no key to send was found yet.
	other *migrate.Conn
	// refusal is the first error reply of the target server.
	refusal *client.ReplyError
}

// dumpedKey is a key to migrate, with the value and revision that were read from this cluster.
type dumpedKey struct {
	migrate.Copy
	revision katakv.Revision
}

// migrate answers MIGRATE, which moves or copies keys to another Redis server. Other clients may use the keys
// meanwhile. So a key is deleted here only if it has not changed since it was read; otherwise it is copied again.
func (r *request) migrate() {
	parsed, refusal := keyspace.ParseMigration(r.Args)
	if refusal == nil {
		refusal = r.checkKeys()
	}
	if r.Failed(refusal) {
		return
	}
	m := migration{request: r, Migration: parsed}
	found, err := m.run()
	if m.other != nil {
		m.other.Close()
	}
	var local *katakv.Error
	switch {
	case errors.As(err, &local):
		control.WriteError(r.W, r.server.config.Backend.Topology(), local)
	case err != nil:
		r.W.Error("IOERR " + err.Error())
	case m.refusal != nil:
		r.Fail("Target instance replied with error: " + m.refusal.Text)
	case !found:
		r.W.SimpleString("NOKEY")
	default:
		r.OK()
	}
}

// checkKeys checks the keys of MIGRATE as if it were a data command: against the limits and the feature level, and on
// the cluster port also their location. It returns CROSSSLOT if they are in several slots, and MOVED if another node
// leads their shard.
func (r *request) checkKeys() *katakv.Error {
	op := command.Operation{Spec: r.Spec, Args: r.Args, DB: r.db.current()}
	err := r.limits.checkOperation(&op, r.Topology)
	if err != nil || !r.server.clustered() || op.NumKeys() == 0 {
		return err
	}
	if !op.OneSlot() {
		return crossSlotError(r.server.clustered())
	}
	if _, leader := r.Topology.ShardAt(op.Slot()); leader != r.Topology.Self {
		return &katakv.Error{Code: katakv.CodeMoved, Slot: op.Slot(), Leader: leader}
	}
	return nil
}

// run moves or copies the keys of MIGRATE in batches, and reports whether any of them existed. It ends early with a
// [*katakv.Error] of this cluster, or with another error if the connection to the target server has failed.
func (m *migration) run() (exists bool, err error) {
	keys := slices.Clone(m.Keys)
	slices.SortFunc(keys, bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	for len(keys) > 0 {
		found, asked, err := m.read(keys[:min(len(keys), migratedAtOnce)])
		if err != nil {
			return exists, err
		}
		exists = exists || len(found) > 0
		changed, err := m.send(found)
		// An error reply without a connection means that the target has rejected the handshake.
		if err != nil || m.refusal != nil && m.other == nil {
			return exists, err
		}
		for _, key := range changed {
			if err := m.recopy(key); err != nil {
				return exists, err
			}
		}
		keys = keys[asked:]
	}
	return exists, nil
}

// recopy migrates a key again that was modified between its copy to the target server and its deletion here. It repeats
// copy and conditional deletion until the key stays unchanged in between, at most migrationTries times.
func (m *migration) recopy(key dumpedKey) error {
	for range migrationTries {
		found, _, err := m.read([][]byte{key.Key})
		switch {
		case err != nil:
			return err
		case len(found) == 0 && key.Expires != 0 && key.Expires <= m.server.config.Now().UnixMilli():
			return nil // it expires there, too
		case len(found) == 0:
			return katakv.Errorf(katakv.CodeTryAgain, "key %.60q was deleted here while it was copied: the target "+
				"instance may still have it", key.Key)
		}
		found[0].Replace = true // overwrite the stale copy on the target
		changed, err := m.send(found)
		if err != nil || len(changed) == 0 {
			return err
		}
	}
	return katakv.Errorf(katakv.CodeTryAgain, "key %.60q changes too often: it stays here, and the target instance "+
		"has an older copy; repeat with REPLACE", key.Key)
}

// read dumps those of the keys that exist, for MIGRATE. asked is the number of leading keys that it has handled. That
// is less than len(keys) if the values were too large for one batch.
func (m *migration) read(keys [][]byte) (found []dumpedKey, asked int, err error) {
	reads := make([]command.Operation, len(keys))
	for i, key := range keys {
		reads[i] = kata.DumpRecord(m.db.current(), key)
	}
	calls := m.keyspace().Forward(reads...)
	// If the reply budget was exhausted, reserve has dropped the replies and waited for capacity.
	if m.output.replies.reserve(calls) {
		calls = m.keyspace().Forward(reads...)
	}
	for i := range calls {
		if i > 0 && calls[i].Postponed() {
			return found, i, nil
		}
		key, exists, err := decodeDump(keys[i], &calls[i].Reply)
		if err != nil {
			return nil, 0, err
		}
		if exists {
			found = append(found, key)
		}
	}
	return found, len(keys), nil
}

// decodeDump decodes the reply to [kata.DumpRecord] into a key for MIGRATE: its DUMP payload, expiry and revision.
func decodeDump(name []byte, reply *command.Reply) (key dumpedKey, exists bool, err error) {
	record, exists, refusal := kata.DecodeDumpedRecord(reply)
	if refusal != nil {
		return key, false, refusal
	}
	key.Copy = migrate.Copy{Key: name, Payload: record.Value, Expires: record.ExpireAt}
	key.revision = record.Revision
	return key, exists, nil
}

// send copies keys to the target server of MIGRATE, and connects first if necessary. Unless COPY was given, it then
// deletes the acknowledged keys from this cluster. It returns the keys that could not be deleted because they have
// changed.
func (m *migration) send(keys []dumpedKey) (changed []dumpedKey, err error) {
	defer m.output.replies.release()
	if len(keys) == 0 {
		return nil, nil
	}
	if m.other == nil {
		if m.other, err = m.connect(); err != nil {
			return nil, m.recordError(err)
		}
	}
	copies := make([]migrate.Copy, len(keys))
	for i := range keys {
		copies[i] = keys[i].Copy
		copies[i].Replace = copies[i].Replace || m.Replace
	}
	var taken []dumpedKey
	for i, outcome := range m.other.Write(m.server.ctx, copies) {
		if outcome == nil {
			taken = append(taken, keys[i])
		}
		err = cmp.Or(err, m.recordError(outcome))
	}
	if m.Copy || len(taken) == 0 {
		return nil, err
	}
	changed, failure := m.remove(taken)
	return changed, cmp.Or(failure, err)
}

// connect connects to the target server of MIGRATE, authenticates, and selects the database.
func (m *migration) connect() (*migrate.Conn, error) {
	var config *tls.Config
	if m.server.config.TLS != nil {
		config = m.server.config.TLS()
	}
	return migrate.Connect(m.server.ctx, migrate.Destination{
		Host: m.Host, Port: m.Port, TLS: config, User: m.User, Password: m.Password, Database: m.Database,
	}, m.Timeout)
}

// recordError returns err if the connection has failed. An error reply from the other server does not stop the
// migration: the first one is recorded, and the result is nil.
func (m *migration) recordError(err error) error {
	var refusal *client.ReplyError
	if !errors.As(err, &refusal) {
		return err
	}
	m.refusal = cmp.Or(m.refusal, refusal)
	return nil
}

// remove deletes keys that MIGRATE has copied. Each deletion is a transaction that watches the copied revision, so that
// a concurrent write is not lost. It returns the keys that have changed, and so were not deleted.
func (m *migration) remove(keys []dumpedKey) (changed []dumpedKey, err error) {
	deletions := make([]command.Operation, len(keys))
	for i, key := range keys {
		unlessChanged := txn.Transaction{
			DB: m.db.current(), Watched: []txn.Watched{{Key: key.Key, Revision: key.revision}},
			Commands: []command.Operation{command.New("del", key.Key)},
		}
		deletions[i], _ = unlessChanged.Operation()
	}
	for i, call := range m.keyspace().Forward(deletions...) {
		switch call.Reply.Kind {
		case command.ReplyNil:
			changed = append(changed, keys[i])
		case command.ReplyError:
			err = cmp.Or(err, error(call.Reply.Err))
		}
	}
	return changed, err
}
