package sequencer

import "time"

// Arrival describes the input that begins a turn.
type Arrival struct {
	At time.Time
	// Drained is set if no further input is waiting. It matters only while [Sequencer.RefusesWrites].
	Drained bool
	// Dismissed is set if the server wants the connection to close between commands.
	Dismissed bool
}

// Batch describes the commands that the driver has parsed.
type Batch struct {
	// Commands counts all of them, also rejected ones, and Calls the data commands to execute.
	Commands, Calls int
	// HasControl is set if a control command ends the batch.
	HasControl bool
	// Last is set if the parser has no further complete command.
	Last bool
	// TrackedCalls is set if CLIENT TRACKING covers the data commands, and TrackedControl if the control command is an
	// EXEC that it covers.
	TrackedCalls, TrackedControl bool
	// ReceivesPushes is set if the client subscribes to messages or invalidations, or is a monitor.
	ReceivesPushes bool
}

// Completion describes calls that have their replies.
type Completion struct {
	// Calls is their number. They are the first of the due calls.
	Calls int
	// AnyPostponed is set if the node has postponed one of them.
	AnyPostponed bool
}

// Reservation is the result of Reserve.
type Reservation uint8

const (
	// Covered means that the budget covers the replies.
	Covered Reservation = iota
	// Dropped means that the replies were dropped during a wait for the budget, which now has room for them.
	Dropped
	// NeedsSync means that nothing is reserved yet, because the replies cannot be withheld for the open shared sync.
	NeedsSync
)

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
	// Postponed has the consecutive postponed calls at which the encoder has stopped.
	Postponed Range
}

// Input describes the connection at the end of a turn. It may be zero unless the connection is dismissed, or
// [Sequencer.MayLinger].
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
