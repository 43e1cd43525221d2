package gather

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// MaxBytes limits the copies for one transaction: any single value fits.
	MaxBytes = katakv.MaxValueBytes
	// maxRounds is how often commands are executed that use keys which they have not named, as scripts may do: each
	// time they may find the names of more keys.
	maxRounds = 16
)

var (
	// ErrContended refuses a transaction whose keys have changed each time before it was written.
	ErrContended = katakv.Errorf(katakv.CodeTryAgain,
		"other clients have changed the same keys all the time; nothing was changed: try again")
	errTooLarge = katakv.Errorf(katakv.CodeTooLarge, "the keys are in several slots and hold over %d MiB together: "+
		"give them one hash tag, or use a database from 1 to 15", MaxBytes>>20)
	errFlush = katakv.Errorf(katakv.CodeCrossSlot, "FLUSHDB and FLUSHALL cannot be in a transaction with scripts, or "+
		"with commands like RENAME whose keys are in several slots; nothing was changed: send the flush separately")
	errManyRounds = katakv.Errorf(katakv.CodeCrossSlot,
		"a script finds the names of its keys in too many steps: name them in KEYS, or give them one hash tag")
)

// Task is a transaction that is being executed.
type Task struct {
	commands []command.Operation
	watched  []command.WatchedIn
	limits   kv.WorkbenchLimits
	move     *move    // nil unless the only command moves an element
	request  *request // nil without a request id
	recall   bool     // an earlier attempt of the request has succeeded: nothing is left to do

	keys   []key
	at     map[kv.UsedKey]int // positions in keys
	bytes  int                // of all copies
	rounds int
	writes []command.Operation

	// Replies has the reply to each command once they are executed, unless Changed is set: then a key that the client
	// watches has changed, and nothing is to be written.
	Replies []command.Reply
	Changed bool
}

// key is a key that the commands use or the client watches.
type key struct {
	db   uint8
	name []byte
	// probe reads what the commands need of the value; without a Spec they only need to know whether the key exists.
	probe  command.Operation
	read   bool
	exists bool
	record command.Record // as command.Describe tells it
	reply  command.Reply  // to probe
	// absentSince is that of [command.Watched] if the client watches the key. recreated is set if it has existed since.
	absentSince katakv.Index
	recreated   bool
}

// Needed reports whether a transaction cannot be divided by slots. The coordinator divides an MSETNX that is alone. A
// script may use keys of any slot.
func Needed(commands []command.Operation) bool {
	for i := range commands {
		op := &commands[i]
		if op.Spec.Flags.Has(command.SpecScript) {
			return true
		}
		if op.Spec.Join == command.JoinNone && !op.OneSlot() && (len(commands) > 1 || op.Spec.Name != "msetnx") {
			return true
		}
	}
	return false
}

// New returns a task that executes commands if the watched keys still have their revisions.
func New(commands []command.Operation, watched []command.WatchedIn, limits kv.WorkbenchLimits) (*Task, *katakv.Error) {
	t := &Task{commands: commands, watched: watched, limits: limits, at: make(map[kv.UsedKey]int)}
	for i := range commands {
		if _, _, flushes := commands[i].Flushes(); flushes {
			return nil, errFlush
		}
		if op := &commands[i]; op.Spec.Group == command.GroupKata || op.NumKeys() == 0 && !op.MayHaveScripts() {
			return nil, katakv.Errorf(katakv.CodeCrossSlot, "'%s' cannot be in a transaction with commands like "+
				"RENAME whose keys are in several slots: give all keys one hash tag", op.Spec.FullName())
		}
	}
	if len(commands) == 1 {
		t.move = newMove(&commands[0])
	}
	if t.move != nil {
		t.add(commands[0].DB, commands[0].Key(0), t.move.source)
		t.add(commands[0].DB, commands[0].Key(1), t.move.destination)
	} else {
		t.addKeys()
	}
	for _, w := range watched {
		t.add(w.DB, w.Key, command.Operation{})
		t.keyOf(&w).absentSince = w.AbsentSince
	}
	return t, nil
}

// addKeys adds the keys that the commands name.
func (t *Task) addKeys() {
	scripts := false // they may read keys that others only overwrite
	for i := range t.commands {
		scripts = scripts || t.commands[i].MayHaveScripts()
	}
	for i := range t.commands {
		op := &t.commands[i]
		first, others := op.Spec.KeyAccess()
		for k := range op.NumKeys() {
			if access := first[0]; scripts || access != "OW" && access != "RM" {
				t.add(op.DB, op.Key(k), command.New("dump", op.Key(k)))
			} else {
				t.add(op.DB, op.Key(k), command.Operation{})
			}
			first = others
		}
	}
}

// add adds a key, or the probe of one that needed none.
func (t *Task) add(db uint8, name []byte, probe command.Operation) {
	id := kv.UsedKey{DB: db, Key: string(name)}
	at, known := t.at[id]
	if !known {
		at = len(t.keys)
		t.at[id], t.keys = at, append(t.keys, key{db: db, name: name})
	}
	if k := &t.keys[at]; k.probe.Spec == nil && probe.Spec != nil {
		k.probe, k.read = probe, false
	}
}

// keyOf returns a key that the client watches.
func (t *Task) keyOf(w *command.WatchedIn) *key {
	return &t.keys[t.at[kv.UsedKey{DB: w.DB, Key: string(w.Key)}]]
}

// FirstKey returns the first key that the commands name; nil: they name none.
func (t *Task) FirstKey() []byte {
	if len(t.keys) == 0 {
		return nil
	}
	return t.keys[0].name
}

// Reads returns the reads that the task needs next. If there are none, it is ready for [Task.Execute].
func (t *Task) Reads() []command.Operation {
	var reads []command.Operation
	if t.recall {
		return nil
	}
	if t.request != nil && !t.request.asked {
		reads = append(reads, t.request.recall())
	}
	for i := range t.keys {
		k := &t.keys[i]
		if k.read {
			continue
		}
		together := command.Transaction{DB: k.db, Commands: []command.Operation{command.Describe(k.name)}}
		if k.probe.Spec != nil {
			together.Commands = append(together.Commands, k.probe)
		}
		if k.absentSince != 0 {
			together.Watched = []command.Watched{{Key: k.name, AbsentSince: k.absentSince}}
		}
		op, _ := together.Operation()
		reads = append(reads, op)
	}
	return reads
}

// Answered takes the replies to the reads. Those for which there was no room are asked for again.
func (t *Task) Answered(replies []command.Reply) *katakv.Error {
	if t.request != nil && !t.request.asked && !t.recall {
		switch reply := &replies[0]; {
		case reply.Kind == command.ReplyError:
			return reply.Err
		case len(reply.Array) == 1:
			t.recalled(&reply.Array[0])
			return nil
		}
		t.request.asked, replies = true, replies[1:]
	}
	for i := range t.keys {
		k := &t.keys[i]
		if k.read {
			continue
		}
		reply := &replies[0]
		replies = replies[1:]
		if reply.Kind == command.ReplyError && reply.Err.Code == katakv.CodeNoRoom {
			continue
		}
		if err := k.take(reply); err != nil {
			return err
		}
		if t.bytes += len(k.reply.Bulk); t.bytes > MaxBytes {
			return errTooLarge
		}
	}
	return nil
}

// Bytes returns the size of all copies.
func (t *Task) Bytes() int { return t.bytes }

// Execute executes the commands. It returns false if they need more keys: then there are more Reads. now is in
// milliseconds since 1970, and seed is for random choices.
func (t *Task) Execute(now int64, seed uint64) (done bool, err *katakv.Error) {
	if t.recall {
		return true, nil
	}
	for _, w := range t.watched {
		if k := t.keyOf(&w); k.recreated || k.record.Revision != w.Revision {
			t.Changed = true
			return true, nil
		}
	}
	if t.move != nil {
		t.Replies, t.writes = t.move.execute(&t.keys[0], &t.keys[1])
		return true, nil
	}
	return t.executeOnCopies(now, seed)
}

// take takes the reply to the read of a key.
func (k *key) take(reply *command.Reply) *katakv.Error {
	if reply.Kind == command.ReplyError {
		return reply.Err
	}
	if k.recreated = k.absentSince != 0 && reply.Kind == command.ReplyNil; k.recreated {
		k.read = true
		return nil
	}
	var err error
	if len(reply.Array) == 0 {
		err = command.ErrMalformed
	} else {
		k.record, k.exists, err = reply.Array[0].Description()
	}
	if err != nil {
		return katakv.Errorf(katakv.CodeInternal, "read key %.60q: %v", k.name, err)
	}
	if k.reply = (command.Reply{}); k.probe.Spec != nil && len(reply.Array) > 1 {
		k.reply = reply.Array[1]
	}
	k.read = true
	return nil
}

// Commit returns what to write, and the keys that must not have changed since they were read. There is at least one
// command, unless nothing has to be written or compared.
func (t *Task) Commit() (watched []command.WatchedIn, writes []command.Operation) {
	switch {
	case t.recall, t.Changed && t.request == nil, len(t.keys) == 0:
		return nil, nil
	case t.Changed: // a later attempt must not find it otherwise
		return nil, []command.Operation{t.remember()}
	case t.move != nil && !t.keys[0].exists && len(t.watched) == 0 && t.request == nil:
		return nil, nil // most workers who look for jobs find an empty list, and its destination makes no difference
	}
	for i := range t.keys {
		k := &t.keys[i]
		watched = append(watched, command.WatchedIn{
			DB: k.db, Watched: command.Watched{Key: k.name, Revision: k.record.Revision},
		})
		watched[i].AbsentSince = k.absentSince
	}
	writes = t.writes
	if t.request != nil {
		writes = append(writes, t.remember())
	}
	if len(writes) == 0 {
		nothing := command.New("exists", t.keys[0].name)
		nothing.DB = t.keys[0].db
		writes = append(writes, nothing)
	}
	return watched, writes
}

// Repeat begins again, because the transaction was not written: a key has changed before, for instance.
func (t *Task) Repeat() {
	for i := range t.keys {
		t.keys[i].read = false
	}
	if t.request != nil {
		t.request.asked = false
	}
	t.bytes, t.rounds, t.writes, t.Replies, t.Changed = 0, 0, nil, nil, false
}

// onBench returns the number that a database has on the workbench: in all but the first, any keys go together. A client
// sees either the spread database 0 or the single one.
func onBench(db uint8) uint8 {
	if db == 0 {
		return slot.Single
	}
	return db
}
