package aggregate

const (
	// DefaultMaxBytes limits the rows or groups of one stage. It holds a million groups with a COUNT.
	DefaultMaxBytes = 256 << 20
	// MaxStepBytes limits the arguments of all steps together, and so the size of a plan.
	MaxStepBytes = 1 << 20
	// MaxProperties limits the width of a row. It is enough to load and transform each field of the widest schema.
	MaxProperties = 4096
	// MaxSample limits the size of RANDOM_SAMPLE, as in Redis.
	MaxSample = 1000
	// MaxExactValues is the number of distinct values per group up to which QUANTILE and COUNT_DISTINCTISH are exact.
	// Beyond it they approximate, and their memory stops growing.
	MaxExactValues = 8192

	// defaultSortedRows is what SORTBY yields without MAX or LIMIT, as in Redis.
	defaultSortedRows = 10
	// maxRows is more than any index has, and small enough that sums of row counts do not overflow.
	maxRows = 1 << 48
	// pollBytes is the work between two calls of goOn: 1,024 small values, or one large value.
	pollBytes = 1024 * entryBytes
	// entryBytes approximates the overhead of an entry in a map or slice.
	entryBytes = 32
)
