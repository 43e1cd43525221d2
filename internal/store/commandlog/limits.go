package commandlog

// The limits of the releases that wrote commands to the log. They must not change: an entry's result depends on each.
const (
	maxKeyBytes       = 64 << 10
	maxValueBytes     = 64 << 20
	maxArgs           = 1 << 20 // keys or values of an operation, and operations of an entry
	maxRequestIDBytes = 128
	maxRetention      = 24 * 60 * 60 * 1000 // milliseconds

	// maxStamp is far beyond any date.
	maxStamp = 1 << 60

	// maxRememberedReplyBytes bounds the old value that a command with a request id returns.
	maxRememberedReplyBytes = 64 << 10
	// maxRememberedBytes bounds the stored requests of a shard.
	maxRememberedBytes = 256 << 20

	// sweepInterval is the time between two rounds of deleting expired requests, in milliseconds.
	sweepInterval = 10_000
	// sweepSteps is how many slots and requests an entry checks, and sweepStepsPerOperation how many more for each of
	// its operations.
	sweepSteps             = 16
	sweepStepsPerOperation = 2
)
