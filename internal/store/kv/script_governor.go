package kv

import (
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
)

const (
	// maxBriefPolls and maxBriefScriptBytes are what a read-only script may take on a core, or on the goroutine of a
	// connection: some milliseconds. Beyond that it starts again as a long read.
	maxBriefPolls, maxBriefScriptBytes = 1024, 1 << 20
	// stepsPerPoll is how many subkeys are read in about the time between two polls of a script.
	stepsPerPoll = 4
	// scriptRemovalBudget replaces [collection.RemovalBudget]. Scripts move elements from one key to another, and the
	// removal must leave the log entry to the insertion.
	scriptRemovalBudget = 4 << 20
	// builtResultShare is the part of a script's memory, as a divisor, up to which its result is not spooled.
	builtResultShare = 4
	// writeOverheadBytes is added to the size of each write for [command.ScriptMemory.ChangeBytes]: small writes take
	// more memory in lists and indexes than in the entry. eventBytes is the memory of a key event or a wake-up.
	writeOverheadBytes, eventBytes = 32, 128
)

// scriptGovernor applies the limits of the running script. It implements [command.ScriptGovernor].
type scriptGovernor struct {
	tx *tx // nil if the script has fixed limits instead
	// supervisor is nil for a brief read, and may be for a committed participant.
	supervisor command.ScriptSupervisor
	run        command.ScriptRun
	memory     command.ScriptMemory
	brief      bool
	polls      int
}

// GovernScript implements [command.Tx].
func (t *tx) GovernScript(p command.ScriptProgram) command.ScriptGovernor {
	g := scriptGovernor{tx: t, supervisor: t.supervisor, run: command.ScriptRun{Program: p}}
	switch {
	case t.meter.committed() && t.pending.trial.Levels.Newest >= trialLongScripts:
		// The trial run has ended within the limits of its node, and this run takes the same steps.
		g.run.Committed, g.memory.HeldBytes = true, math.MaxInt
	case t.meter.subkeysLeft > 0 || t.meter.stateCheck != nil:
		g.brief, g.supervisor, g.memory.HeldBytes = true, nil, maxBriefScriptBytes
	case g.supervisor == nil, t.meter.committed(): // such a participant had fixed limits in its trial run
		return nil
	default:
		g.memory = g.supervisor.Memory()
	}
	if !t.locks.inParticipant { // its second run must do the same, whatever the level is then
		t.meter.budget.Left = min(t.meter.budget.Left, scriptRemovalBudget)
	}
	t.script.governor = g
	return &t.script.governor
}

// Poll reports the script's progress, and whether it may continue.
func (g *scriptGovernor) Poll() bool {
	t := g.tx
	for range stepsPerPoll {
		t.meter.step()
	}
	switch g.polls++; {
	case t.clock.needsLater: // the reply would be discarded
		t.refuse(errLaterClock)
	case g.brief && g.polls > maxBriefPolls:
		t.refuse(errTakesTooLong)
	case g.supervisor != nil:
		t.refuse(g.supervisor.Poll(&g.run))
	}
	return t.refusal == nil
}

// Hold reports whether the script's values may take that much memory.
func (g *scriptGovernor) Hold(bytes int) bool {
	if bytes > g.memory.HeldBytes {
		g.tx.refuse(g.tooMuch())
	} else if g.supervisor != nil {
		g.tx.refuse(g.supervisor.Hold(&g.run, bytes))
	}
	return g.tx.refusal == nil
}

// Swallowed passes a limit error that the script has caught on to the supervisor.
func (g *scriptGovernor) Swallowed(spec *command.Spec, err *katakv.Error) {
	if g.supervisor != nil && !g.run.Committed && g.tx.refusal == nil {
		g.supervisor.Swallowed(spec, err)
	}
}

// SpoolsAbove implements [command.ScriptGovernor].
func (g *scriptGovernor) SpoolsAbove() (bytes int, spools bool) {
	spools = g.supervisor != nil && g.tx.op.Encoding != command.NoEncoding
	return min(g.memory.HeldBytes/builtResultShare, maxOperationReplyBytes), spools
}

// Spool implements [command.ScriptGovernor].
func (g *scriptGovernor) Spool(write func(command.ResultWriter)) command.Reply {
	return g.supervisor.Spool(g.tx.op.Encoding, write)
}

var errScriptChanges = katakv.Errorf(katakv.CodeTooLarge, "the script changes too much for the memory of this node, "+
	"and nothing was changed: give the node more memory, or change less in one script")

// tooMuch returns the refusal of a script that exceeds its memory.
func (g *scriptGovernor) tooMuch() *katakv.Error {
	if g.brief {
		return errTakesTooLong
	}
	return command.ErrScriptMemory
}

// beginCommand gives the script's next command limits of its own, since the script may have dropped earlier replies.
func (g *scriptGovernor) beginCommand() {
	if g.tx != nil {
		g.tx.meter.restart(g.memory.HeldBytes, g.tooMuch())
	}
}

// endCommand refuses the script if the operation's writes and key events take too much memory.
func (g *scriptGovernor) endCommand() {
	if g.tx == nil || g.tx.mode == modeRead {
		return
	}
	now, before := &g.tx.eval.pending, &g.tx.eval.before
	changed := now.memorySince(before)
	if g.memory.ChangeBytes > 0 && changed > g.memory.ChangeBytes ||
		(len(now.events)-len(before.events)+len(now.changed))*eventBytes > g.memory.HeldBytes {
		g.tx.refuse(errScriptChanges)
	}
}

// end ends the supervision. A kill that was acknowledged just before still refuses the script.
func (g *scriptGovernor) end() {
	if g.supervisor == nil {
		return
	}
	if killed := g.supervisor.End(&g.run); killed != nil {
		g.tx.refusal = killed // after another refusal the script might run again
	}
}
