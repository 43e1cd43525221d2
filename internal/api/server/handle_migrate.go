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
	"github.com/katakv/katakv/internal/ops/migrate"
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
	// other is the other server; nil: no key for it was found yet.
	other *migrate.Conn
	// refusal is what the other server answered first instead of taking a key.
	refusal *client.ReplyError
}

// leaving is a key that leaves, as it was read here.
type leaving struct {
	migrate.Copy
	revision katakv.Revision
}

// migrate is MIGRATE. Other clients may use the keys meanwhile. So a key is deleted here only if it has not changed
// since it was read; else it is copied again.
func (r *request) migrate() {
	parsed, refusal := keyspace.ParseMigration(r.Args)
	if refusal == nil {
		refusal = r.checkPlace()
	}
	if r.Failed(refusal) {
		return
	}
	if !r.awaitPause(true) {
		r.closing = true
		return
	}
	if r.rejectedAfterWait() {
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

// checkPlace returns the error with which the cluster port answers a command on keys that are in several slots, or that
// another node leads.
func (r *request) checkPlace() *katakv.Error {
	op := command.Operation{Spec: r.Spec, Args: r.Args, DB: r.db.current()}
	err := r.checkOperation(&op, r.Topology)
	if err != nil || !r.server.clustered() || op.NumKeys() == 0 {
		return err
	}
	if !op.OneSlot() {
		return r.crossSlot()
	}
	if _, leader := r.Topology.ShardAt(op.Slot()); leader != r.Topology.Self {
		return &katakv.Error{Code: katakv.CodeMoved, Slot: op.Slot(), Leader: leader}
	}
	return nil
}

// run moves all keys, or copies them, and returns whether there were any. It ends early with an error of this cluster,
// or with another one if the connection has failed.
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
		if err != nil || m.refusal != nil && m.other == nil {
			return exists, err
		}
		for _, key := range changed {
			if err := m.insist(key); err != nil {
				return exists, err
			}
		}
		keys = keys[asked:]
	}
	return exists, nil
}

// insist copies a key again that has changed while it was copied, until it stays as it is for long enough.
func (m *migration) insist(key leaving) error {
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
		found[0].Replace = true // the older copy
		changed, err := m.send(found)
		if err != nil || len(changed) == 0 {
			return err
		}
	}
	return katakv.Errorf(katakv.CodeTryAgain, "key %.60q changes too often: it stays here, and the target instance "+
		"has an older copy; repeat with REPLACE", key.Key)
}

// read returns those of the keys that exist. If their values take much memory it asks for the first ones only.
func (m *migration) read(keys [][]byte) (found []leaving, asked int, err error) {
	reads := make([]command.Operation, len(keys))
	for i, key := range keys {
		reads[i] = kata.DumpRecord(m.db.current(), key)
	}
	calls := m.keyspace().Forward(reads...)
	if m.replies.reserve(calls) {
		calls = m.keyspace().Forward(reads...)
	}
	for i := range calls {
		if i > 0 && isPostponed(&calls[i].Reply) {
			return found, i, nil
		}
		key, exists, err := leavingKey(keys[i], &calls[i].Reply)
		if err != nil {
			return nil, 0, err
		}
		if exists {
			found = append(found, key)
		}
	}
	return found, len(keys), nil
}

// leavingKey decodes the reply to [kata.DumpRecord].
func leavingKey(name []byte, reply *command.Reply) (key leaving, exists bool, err error) {
	record, exists, refusal := kata.DecodeDumpedRecord(reply)
	if refusal != nil {
		return key, false, refusal
	}
	key.Copy = migrate.Copy{Key: name, Payload: record.Value, Expires: record.ExpireAt}
	key.revision = record.Revision
	return key, exists, nil
}

// send copies keys, and deletes here those that the other server has acknowledged, unless COPY was given. It returns
// the keys that could not be deleted because they have changed.
func (m *migration) send(keys []leaving) (changed []leaving, err error) {
	defer m.replies.release()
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
	var taken []leaving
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

// connect connects to the other server, signs in, and selects the database.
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

// remove deletes keys here, and returns those that have changed instead.
func (m *migration) remove(keys []leaving) (changed []leaving, err error) {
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
