package placement

// PipelineOrder chooses in which order the commands of a pipeline take effect on the plain port.
type PipelineOrder string

// The choices. An empty value means PipelineExceptBulk.
const (
	// PipelineExceptBulk keeps the order of all commands, except within a long run of one write command.
	PipelineExceptBulk PipelineOrder = "except-bulk"
	// PipelineStrict keeps the order of all commands.
	PipelineStrict PipelineOrder = "strict"
	// PipelinePerShard keeps only the order of the commands on one shard.
	PipelinePerShard PipelineOrder = "per-shard"
)

// MultiKeyCommands chooses how MSET, DEL, UNLINK, MGET, EXISTS and TOUCH are executed on keys of several shards.
type MultiKeyCommands string

// The choices. An empty value means MultiKeyAtomic.
const (
	// MultiKeyAtomic executes each such command atomically.
	MultiKeyAtomic MultiKeyCommands = "atomic"
	// MultiKeyPerShard lets each shard execute the command for its own keys, as KATA EACH does.
	MultiKeyPerShard MultiKeyCommands = "per-shard"
)
