package workspace

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// A run that lacks data continues, so that one round of requests covers many keys. But a script often fails or stops if
// a key seems absent, and would then discover one key per run. So a command that lacks data gets the reply of an
// earlier, similar command, which the script has accepted. Such a run is incomplete and is discarded: a wrong guess
// only fetches needless keys.

const (
	// runsBeforeGuessing spares the cost of guesses to members that need few runs, such as the scripts of job queues.
	runsBeforeGuessing = 2
	// A run may make guessGrowth guesses for each command by which the last round has advanced it. A loop over n keys
	// then takes O(log n) rounds, while a script that follows a chain of keys wastes few guesses.
	guessGrowth = 8
	// maxIdleCommands ends an incomplete run that discovers no more keys, such as a loop until a missing key exists.
	maxIdleCommands = 1 << 17
	// maxSiblingBytes is about how much of a command's keys [Workspace.needSiblings] requests.
	maxSiblingBytes = maxWorkspaceBytes / 8
)

// guesses is the state of guessing for the member that is running.
type guesses struct {
	runs int // that were incomplete
	// reached counts the commands of this run before the first one that has lacked data, and reachedBefore those of the
	// previous run. made counts the guesses of this run.
	reached, reachedBefore, made int
	// samples has the latest reply of this run for each shape.
	samples map[callShape]command.Reply
}

// callShape is what similar commands have in common.
type callShape struct {
	spec      *command.Spec
	arguments int
	// prefix is the key up to its first colon or digit. field is the argument after the key.
	prefix, field string
}

// shapesOf returns the signatures by which a script's command is matched with similar earlier commands, when its reply
// has to be guessed because its key is not fetched yet. The most specific comes first: command, argument count, key
// prefix and hash field. The prefix ends at the first colon or digit, so "job:1" and "job:2" match.
func shapesOf(op *command.Operation) [3]callShape {
	key, field := op.Key(0), ""
	prefix := string(key[:max(bytes.IndexAny(key, ":0123456789"), 0)])
	if len(op.Args) > 2 && op.Spec.Group == command.GroupHash {
		field = string(op.Args[2])
	}
	n := len(op.Args)
	return [3]callShape{{op.Spec, n, prefix, field}, {op.Spec, n, prefix, ""}, {op.Spec, n, "", ""}}
}

// nextRun returns the state for the run after an incomplete one.
func (g *guesses) nextRun() guesses { return guesses{runs: g.runs + 1, reachedBefore: g.reached} }

// learn remembers the real reply of a command under each of its shapes, as the guess for similar commands that lack
// data later in the run. It also counts the command as progress, which raises the allowed number of guesses.
func (g *guesses) learn(op *command.Operation, reply command.Reply) {
	if g.reached++; g.samples == nil {
		g.samples = make(map[callShape]command.Reply)
	}
	for _, shape := range shapesOf(op) {
		g.samples[shape] = reply
	}
}

// guess returns a stand-in reply for a script's command whose data is not fetched yet: the reply of the most similar
// earlier command. The script then continues and reveals further keys to fetch. The run is discarded, so a wrong guess
// is harmless. guess returns false if there is no similar command, or if the run has used up its guesses.
func (g *guesses) guess(op *command.Operation) (command.Reply, bool) {
	// The allowance grows with the progress since the previous run. A loop over n keys thus takes O(log n) rounds,
	// while a script whose guesses do not help fetches few needless keys.
	if g.made >= guessGrowth*max(g.reached-g.reachedBefore, 1) {
		return command.Reply{}, false
	}
	for _, shape := range shapesOf(op) {
		if reply, found := g.samples[shape]; found {
			g.made++
			return reply, true
		}
	}
	return command.Reply{}, false
}

// MayGuess implements [kv.SandboxHost]. It reports whether the reply of the next command may be guessed if the command
// lacks data. That begins only after runsBeforeGuessing incomplete runs.
func (w host) MayGuess(op *command.Operation) bool {
	if w.run.missed = false; w.run.incomplete {
		if w.run.idle++; w.run.idle > maxIdleCommands {
			w.abortRun()
			return false
		}
	}
	return w.group.guesses.runs >= runsBeforeGuessing && op.NumKeys() > 0 && !op.MayHaveScripts()
}

// Guess implements [kv.SandboxHost], and is called after a command has run. Until the run first lacks data, replies are
// real, and are kept as samples. From then on the run will be discarded. A command that has lacked data then gets the
// sample of a similar command, so that the script continues and reveals more keys to fetch. Guess reports whether it
// has replaced the reply.
func (w host) Guess(op *command.Operation, reply command.Reply) (command.Reply, bool) {
	if !w.run.incomplete {
		w.group.guesses.learn(op, reply)
	} else if w.run.missed && len(w.run.keys) <= w.run.maxKeys {
		w.needSiblings(op)
		return w.group.guesses.guess(op)
	}
	return reply, false
}

// miss records that the running command lacks a record or subkeys, and returns the need to which it adds them.
func (w *Workspace) miss(id kv.UsedKey, state *cachedKey) *keyFetch {
	w.run.incomplete, w.run.missed = true, true
	if w.needs.byKey[id] == nil {
		w.run.idle = 0
	}
	return w.needs.of(id, state)
}

// needSiblings reads ahead for a multi-key command like SUNION, whose scan of one key has stopped at subkeys that must
// be fetched. It also requests the next subkeys of the command's later keys, so that they do not each take their own
// rounds of fetches. It skips keys of which more than twice as much is cached as of the stopped one, and requests about
// maxSiblingBytes at most.
func (w *Workspace) needSiblings(op *command.Operation) {
	keys := make([]kv.UsedKey, op.NumKeys())
	for i := range keys {
		keys[i] = keyOf(op.DB, op.Key(i))
	}
	walks := func(id kv.UsedKey) bool { return w.needs.byKey[id] != nil && len(w.needs.byKey[id].walks) > 0 }
	at := slices.IndexFunc(keys, walks)
	if at < 0 {
		return
	}
	known, left := w.needs.byKey[keys[at]].state.subkeyBytes, maxSiblingBytes
	for _, id := range keys[at+1:] {
		k := w.cache.keys[id]
		// Only keys whose subkeys have come from a leader before are read ahead.
		if k == nil || k.fetches == 0 || k.pending || walks(id) {
			continue
		}
		if left -= walkGrowth * max(known, seekReadAhead); left < 0 {
			return
		}
		all := k.value().Span()
		if _, rest := k.splitScan(all, false); k.subkeyBytes <= 2*known && !bytes.Equal(rest.Start, rest.End) {
			w.needs.of(id, k).addWalk(all, rest, false, known)
		}
	}
}
