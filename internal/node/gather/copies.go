package gather

import (
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/rdb"
)

// standIn is the value of a key on the workbench of which the commands only need to know that it exists.
var standIn = rdb.NewString(nil).Payload()

// executeOnCopies executes the commands on copies of the keys. It returns false if they have looked for other keys,
// too: these must be read, and the commands executed again.
func (t *Task) executeOnCopies(now int64, seed uint64) (done bool, failure *katakv.Error) {
	if t.rounds++; t.rounds > maxRounds {
		return false, errManyRounds
	}
	copies := make([]kv.CopiedKey, 0, len(t.keys))
	for i := range t.keys {
		k := &t.keys[i]
		if !k.exists {
			continue
		}
		c := kv.CopiedKey{DB: onBench(k.db), Key: k.name, Payload: standIn, ExpireAt: k.record.ExpireAt}
		if k.probe.Spec != nil {
			if k.reply.Kind == command.ReplyError {
				return false, k.reply.Err
			}
			c.Payload = k.reply.Bulk
		}
		if copies = append(copies, c); c.ExpireAt != 0 {
			now = min(now, c.ExpireAt-1) // when it was read it had not expired
		}
	}
	bench, err := kv.NewWorkbench(now, seed, t.limits)
	if err == nil {
		err = bench.Put(copies)
	}
	if err != nil {
		return false, asReply(err)
	}
	commands := slices.Clone(t.commands)
	for i := range commands {
		commands[i].DB = onBench(commands[i].DB)
	}
	if t.Replies, err = bench.Execute(commands); err != nil {
		return false, asReply(err)
	}
	if t.addUsed(bench.Used()) {
		return false, nil
	}
	return true, t.collectWrites(bench)
}

// addUsed adds keys for which the commands have looked without naming them. It returns true if there are any.
func (t *Task) addUsed(used []kv.UsedKey) (more bool) {
	databases := make(map[uint8]uint8)
	for i := range t.commands {
		databases[onBench(t.commands[i].DB)] = t.commands[i].DB
	}
	for _, u := range used {
		db := databases[u.DB]
		if _, known := t.at[kv.UsedKey{DB: db, Key: u.Key}]; !known {
			name := []byte(u.Key)
			t.add(db, name, command.New("dump", name))
			more = true
		}
	}
	return more
}

// collectWrites finds out what the commands have changed.
func (t *Task) collectWrites(bench *kv.Workbench) *katakv.Error {
	for i := range t.keys {
		k := &t.keys[i]
		now, exists, changed, err := bench.Changed(onBench(k.db), k.name)
		if err != nil {
			return asReply(err)
		}
		if !exists && !k.exists && bench.Wrote(onBench(k.db), k.name) {
			// The key was created and deleted again. WATCH and CLIENT TRACKING must see that.
			created := command.Rewrite(k.name, standIn, 0, nil)
			created.DB = k.db
			t.writes = append(t.writes, created)
		} else if !exists && !k.exists {
			continue
		}
		if changed {
			op := command.Rewrite(k.name, now.Payload, now.ExpireAt, bench.Events(onBench(k.db), k.name))
			op.DB = k.db
			t.writes = append(t.writes, op)
		}
	}
	if len(t.keys) > 0 {
		demands := bench.Demands()
		demands.DenyOOM = demands.DenyOOM && !t.limits.Full // otherwise the workbench has refused those commands
		t.writes = inherit(t.writes, demands, &t.keys[0])
	}
	return nil
}

// asReply returns the error that the client gets.
func asReply(err error) *katakv.Error {
	if known, ok := errors.AsType[*katakv.Error](err); ok {
		return known
	}
	return katakv.Errorf(katakv.CodeInternal, "execute a transaction on copies of its keys: %v", err)
}
