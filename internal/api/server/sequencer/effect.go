package sequencer

// Effect is what the driver must do. The package comment names the event that reports its result.
type Effect uint8

// The steps, and then the obligations.
const (
	Read Effect = iota
	Collect
	Start
	Await
	Postpone
	Reserve
	Encode
	Handle
	Probe
	Inspect
	Linger
	Close

	HoldPushes
	ReleasePushes
	Confirm
	Write
	CheckPushes
	Admit
	Wait
	// None is the result of [Sequencer.Obligation] if there is none.
	None
)

var effectNames = [...]string{
	"Read", "Collect", "Start", "Await", "Postpone", "Reserve", "Encode", "Handle", "Probe", "Inspect", "Linger",
	"Close", "HoldPushes", "ReleasePushes", "Confirm", "Write", "CheckPushes", "Admit", "Wait", "None",
}

func (e Effect) String() string { return effectNames[e] }
