package placement

import "fmt"

// PipelineOrder chooses in which order the commands of a pipeline take effect on the plain port.
type PipelineOrder string

// The choices. An empty value means PipelineStrict.
const (
	// PipelineStrict keeps the order of all commands.
	PipelineStrict PipelineOrder = "strict"
	// PipelinePerShard keeps only the order of the commands on one shard.
	PipelinePerShard PipelineOrder = "per-shard"
)

// storedExceptBulk is in the maps of clusters that chose it up to release 0.9.0. It means PipelineStrict.
const storedExceptBulk PipelineOrder = "except-bulk"

// checkPipelineOrder validates the order in a map, which may be a stored one.
func checkPipelineOrder(_ string, order PipelineOrder) error {
	if order == storedExceptBulk {
		return nil
	}
	return admitPipelineOrder(nil, order)
}

// admitPipelineOrder refuses an order that is not one of the choices.
func admitPipelineOrder(_ *Map, order PipelineOrder) error {
	switch order {
	case "", PipelineStrict, PipelinePerShard:
		return nil
	}
	return fmt.Errorf("settings: pipeline-order is %q, want %q or %q", order, PipelineStrict, PipelinePerShard)
}

// MultiKeyCommands chooses how MSET, DEL, UNLINK, MGET, EXISTS and TOUCH are executed on keys of several shards.
type MultiKeyCommands string

// The choices. An empty value means MultiKeyAtomic.
const (
	// MultiKeyAtomic executes each such command atomically.
	MultiKeyAtomic MultiKeyCommands = "atomic"
	// MultiKeyPerShard lets each shard execute the command for its own keys, as KATA EACH does.
	MultiKeyPerShard MultiKeyCommands = "per-shard"
)
