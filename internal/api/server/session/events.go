package session

import "time"

// Arrival describes the input that begins a turn.
type Arrival struct {
	At time.Time
	// Drained is set if no further input is waiting. It matters only while [Session.RefusesWrites].
	Drained bool
	// Dismissed is set if the server wants the connection to close between commands.
	Dismissed bool
}

// Batch describes the commands that the driver has parsed.
type Batch struct {
	// Commands counts all of them, also rejected ones.
	Commands int
	// HasCalls is set if there are data commands to execute, and HasControl if a control command follows them.
	HasCalls, HasControl bool
	// Last is set if the parser has no further complete command.
	Last bool
	// TrackedCalls is set if CLIENT TRACKING covers the data commands, and TrackedControl if the control command is an
	// EXEC that it covers.
	TrackedCalls, TrackedControl bool
}

// Completion describes calls that have their replies.
type Completion struct {
	// CallsLeft is set if further calls of the batch must be started.
	CallsLeft bool
	// NeedsSync is set if the replies cannot be withheld for a shared sync.
	NeedsSync bool
}

// Stop is where the encoder has stopped.
type Stop uint8

const (
	// AtEnd means that all replies of the batch are encoded, except for that of its control command.
	AtEnd Stop = iota
	// AtDueOutput means that the encoded replies must be sent first.
	AtDueOutput
	// AtPostponedCall means that the next call has not been executed, because earlier replies took too much memory.
	AtPostponedCall
)

// Progress describes the connection after commands were answered.
type Progress struct {
	// OutputDue is set if the encoded replies must not wait for later ones: they are large, or the client's own
	// messages wait for them.
	OutputDue bool
	// ControlNeedsSync is set if the control command that comes next must follow durable writes.
	ControlNeedsSync bool
	// InputLeft is set if the parser has more input, and the batch was not the last.
	InputLeft bool
	// MayHaveGone is set if the commands have waited long, and the client has closed at least its sending
	// side. It may have sent them to another node.
	MayHaveGone bool
}

// Input describes the connection at the end of a turn. It may be zero unless the connection is dismissed, or
// [Session.MayLinger].
type Input struct {
	Now time.Time
	// More is set if input has arrived after the last command, and Partial if that begins with an incomplete command.
	More, Partial bool
	// Unsent is set if replies are waiting to be sent.
	Unsent bool
	// InTransaction is set after WATCH or MULTI.
	InTransaction bool
	// Dismissed is as in [Arrival], and Overdue is set once the grace period is over.
	Dismissed, Overdue bool
}
