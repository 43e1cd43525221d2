package placement

import (
	"cmp"
	"fmt"

	"github.com/katakv/katakv/internal/base/feature"
)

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

// OrDefault returns o, or the default if o is empty.
func (o PipelineOrder) OrDefault() PipelineOrder { return cmp.Or(o, PipelineExceptBulk) }

// Validate returns an error unless o is one of the choices.
func (o PipelineOrder) Validate() error {
	switch o.OrDefault() {
	case PipelineExceptBulk, PipelineStrict, PipelinePerShard:
		return nil
	}
	return fmt.Errorf("settings: pipeline-order is %q, want %q, %q or %q",
		o, PipelineExceptBulk, PipelineStrict, PipelinePerShard)
}

// SetPipelineOrder changes [Settings.PipelineOrder].
type SetPipelineOrder struct {
	Order PipelineOrder `json:"order"`
}

// String says what the step does.
func (o *SetPipelineOrder) String() string {
	return fmt.Sprintf("set the order of pipelines to %s", o.Order.OrDefault())
}

func (o *SetPipelineOrder) apply(m *Map) (*Map, error) {
	if o.Order.OrDefault() == m.Settings.PipelineOrder.OrDefault() {
		return nil, ErrNoChange
	}
	set := func(s *Settings) { s.PipelineOrder = o.Order }
	return m.withFeature("changes of pipeline-order", feature.CommandSemantics, set)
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

// OrDefault returns c, or the default if c is empty.
func (c MultiKeyCommands) OrDefault() MultiKeyCommands { return cmp.Or(c, MultiKeyAtomic) }

// Validate returns an error unless c is one of the choices.
func (c MultiKeyCommands) Validate() error {
	if c.OrDefault() == MultiKeyAtomic || c == MultiKeyPerShard {
		return nil
	}
	return fmt.Errorf("settings: multi-key-commands is %q, want %q or %q", c, MultiKeyAtomic, MultiKeyPerShard)
}

// SetMultiKeyCommands changes [Settings.MultiKeyCommands].
type SetMultiKeyCommands struct {
	Commands MultiKeyCommands `json:"commands"`
}

// String says what the step does.
func (c *SetMultiKeyCommands) String() string {
	if c.Commands == MultiKeyPerShard {
		return "execute MSET, DEL and MGET per shard"
	}
	return "execute MSET, DEL and MGET atomically"
}

func (c *SetMultiKeyCommands) apply(m *Map) (*Map, error) {
	if c.Commands.OrDefault() == m.Settings.MultiKeyCommands.OrDefault() {
		return nil, ErrNoChange
	}
	return m.withFeature("changes of multi-key-commands", feature.CommandSemantics,
		func(s *Settings) { s.MultiKeyCommands = c.Commands })
}
