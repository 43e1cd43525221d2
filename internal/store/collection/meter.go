package collection

// ValueBytes is the memory of one value in a reply, without its bytes. An entry of a Go map, or an element that is
// being sorted, takes about as much.
const ValueBytes = 72

// Meter limits the memory that a command holds. The bytes of all subkeys that a scan visits count as held, unless the
// command passes over them. The command itself charges everything else that grows with the data.
type Meter interface {
	// Hold charges memory that the command is about to allocate. It reports whether the command may, and refuses it if
	// not. A negative number returns memory.
	Hold(bytes int) bool
	// Pass sets whether the command only passes over what it scans, and returns the previous setting. A function that
	// keeps little of its scans begins with: defer m.Pass(m.Pass(true)).
	Pass(on bool) (before bool)
	// CanRead refuses the command early if it could not read and keep this many more elements, and charges nothing.
	// It reports whether the command may continue. With zero it only reports whether the command has not been refused.
	CanRead(subkeys int) bool
	// CanReturn reports whether a reply may hold this many values and bytes, and refuses the command if not.
	CanReturn(values, bytes int) bool
	// Skim passes over what read scans.
	Skim(read func())
	// Budget returns the budget that all commands of the transaction or script share. It is nil if the store needs
	// all elements removed one by one.
	Budget() *Budget
	// UnpacksLate reports whether a collection that was written whole may stay packed: see [MaxPackedBytes].
	UnpacksLate() bool
}

// Budget bounds how many subkeys removals write or delete one by one, because every replica applies those writes in one
// step. A removal that exceeds it uses a range deletion instead. That takes no time, but each range tombstone slows
// down the engine's reads for a while.
type Budget struct {
	// Left is in bytes, with SubkeyCost for each subkey.
	Left int
}

const (
	// RemovalBudget is the initial [Budget]: about 230,000 short elements of a list, or half as many of a sorted set.
	RemovalBudget = 24 << 20

	// SubkeyCost is the fixed cost of writing a subkey, as the number of bytes that take equally long to write.
	SubkeyCost = 64
	// SmallRemoval is the cost up to which elements are always removed one by one.
	SmallRemoval = 64 << 10
	// unlimited is more than any command may read.
	unlimited = 1 << 40
)

// Available returns what the next removal may cost.
func (b *Budget) Available() int {
	if b == nil {
		return unlimited
	}
	return max(b.Left, SmallRemoval)
}

// Spend subtracts a cost. A nil budget is unlimited.
func (b *Budget) Spend(cost int) {
	if b != nil {
		b.Left -= cost
	}
}

// CheaperToRewrite reports whether writing the subkeys that are kept makes a smaller log entry than deleting the
// others.
func CheaperToRewrite(kept, keptBytes, deleted, deletedBytes int) bool {
	const overhead = 28 // the rest of an engine key, and the lengths
	return kept*overhead+keptBytes < deleted*overhead+deletedBytes
}

// Unmetered is the [Meter] of a store without limits.
type Unmetered struct{}

// Hold implements [Meter].
func (Unmetered) Hold(int) bool { return true }

// Pass implements [Meter].
func (Unmetered) Pass(bool) bool { return false }

// CanRead implements [Meter].
func (Unmetered) CanRead(int) bool { return true }

// CanReturn implements [Meter].
func (Unmetered) CanReturn(_, _ int) bool { return true }

// Skim implements [Meter].
func (Unmetered) Skim(read func()) { read() }

// Budget implements [Meter].
func (Unmetered) Budget() *Budget { return nil }

// UnpacksLate implements [Meter].
func (Unmetered) UnpacksLate() bool { return true }
