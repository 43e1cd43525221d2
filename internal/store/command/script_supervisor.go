package command

import (
	"cmp"
	"time"

	"github.com/katakv/katakv"
)

// ScriptSupervisor is the node on which scripts run. It has the clock and the memory, and so decides when a script must
// end. Its methods are called by the goroutine that runs the script. An error refuses the script's whole operation.
type ScriptSupervisor interface {
	// Memory returns what one script may take.
	Memory() ScriptMemory
	// Poll is called many times a millisecond, between the script's commands.
	Poll(*ScriptRun) *katakv.Error
	// Hold reports how many bytes the script's values take. Outside a core, it may wait for other scripts to end.
	Hold(run *ScriptRun, bytes int) *katakv.Error
	// End is called once for each run.
	End(*ScriptRun) *katakv.Error
	// Swallowed reports that a script has continued after one of its commands was refused at a limit.
	Swallowed(spec *Spec, err *katakv.Error)
	// Spool returns the [Spooled] reply with the result that write produces.
	Spool(e Encoding, write func(ResultWriter)) Reply
}

// WithCheck returns a supervisor that also ends a script when check returns an error. It is nil if s is.
func WithCheck(s ScriptSupervisor, check func() *katakv.Error) ScriptSupervisor {
	if s == nil {
		return nil
	}
	return &checkingSupervisor{s, check}
}

type checkingSupervisor struct {
	ScriptSupervisor
	check func() *katakv.Error
}

func (s *checkingSupervisor) Poll(run *ScriptRun) *katakv.Error {
	return cmp.Or(s.ScriptSupervisor.Poll(run), s.check())
}

// ScriptMemory limits the memory of one script.
type ScriptMemory struct {
	// HeldBytes limits its values. The reply to one of its commands, or its result, may take as much again.
	HeldBytes int
	// ChangeBytes limits its changes on a node that is too small for the largest log entry; zero: the node is not.
	ChangeBytes int
}

// ScriptProgram is a script or function.
type ScriptProgram interface {
	// Name returns the SHA-1 of a script, or the name of a function.
	Name() string
	IsFunction() bool
}

// ScriptRun is one execution of a script.
type ScriptRun struct {
	Program ScriptProgram
	// Committed is set if the script is executed again for a transaction that is committed. Nothing may end it then.
	Committed bool
	// Began and Checked belong to the supervisor, and are zero at first.
	Began, Checked time.Duration
}

// ScriptGovernor limits a running script; see [lua.Governor]. After a result of false, the operation is refused.
type ScriptGovernor interface {
	Poll() bool
	Hold(bytes int) bool
	// SpoolsAbove returns the memory above which a result goes to Spool, or false if the client cannot take it so.
	SpoolsAbove() (bytes int, spools bool)
	Spool(write func(ResultWriter)) Reply
	Swallowed(spec *Spec, err *katakv.Error)
}

// The errors with which a supervisor ends a script. The first two have Redis's words.
var (
	ErrScriptKilled   = katakv.Errorf(katakv.CodeInvalid, "Script killed by user with SCRIPT KILL...")
	ErrFunctionKilled = katakv.Errorf(katakv.CodeInvalid, "Script killed by user with FUNCTION KILL...")
	ErrScriptTimeout  = katakv.Errorf(katakv.CodeTooLarge, "the script ran longer than script-timeout, and nothing "+
		"was changed: raise that setting, or do less in one script")
	ErrScriptShutdown = katakv.Errorf(katakv.CodeClusterDown,
		"the script was ended because its node is stopping, and nothing was changed: run it again")
)

// ErrScriptMemory refuses a script that exceeds [ScriptMemory.HeldBytes].
var ErrScriptMemory = katakv.Errorf(katakv.CodeTooLarge, "the script takes too much memory, and nothing was changed: "+
	"give the node more memory, or hold less data in one script")

// EndedBySupervisor reports whether a script that ran on this node was killed or ran out of time. It must not be run
// again, whatever data it has read.
func EndedBySupervisor(err *katakv.Error) bool {
	return err == ErrScriptKilled || err == ErrFunctionKilled || err == ErrScriptTimeout || err == ErrScriptShutdown
}
