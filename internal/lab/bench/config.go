package bench

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/katakv/katakv/client"
)

// Limits on a run. They keep a mistyped flag from overloading the machine.
const (
	// MaxConnections is half of the usual limit on file descriptors.
	MaxConnections = 8192
	// MaxPipeline keeps the commands of a round within socket buffers. Otherwise both sides could block on writing.
	MaxPipeline = 4096
	// MaxKeys is the largest number of keys with twelve digits.
	MaxKeys = 999_999_999_999
	// MaxRate is more than one process can send.
	MaxRate = 10_000_000
	// MaxValueBytes keeps the memory for a round of a large pipeline reasonable.
	MaxValueBytes = 8 << 20
)

// Config describes one run.
type Config struct {
	// Addrs are the nodes to ask for the slot map in cluster mode. Otherwise workers connect to them in turn.
	Addrs []string
	// Cluster makes the workers use the slot map and follow redirects.
	Cluster bool

	// Connections is the number of workers. In cluster mode each has a connection to each node.
	Connections int
	// Pipeline is the number of operations that each worker has in flight.
	Pipeline int
	// Rate, if positive, is the number of operations that all workers together send in a second, whether or not earlier
	// ones are answered. Otherwise each worker sends the next ones when the last are answered.
	Rate float64
	// ValueBytes is the size of a value.
	ValueBytes int
	// Keys is the number of keys, from "key:000000000000" on. Each operation draws one of them uniformly.
	Keys int64
	// ReadPercent is the percentage of GET; the rest is SET.
	ReadPercent int
	// WaitReplicas, if positive, sends WAIT n 0 after each node's writes of a round.
	WaitReplicas int

	// Warmup is the time before the measurement begins.
	Warmup time.Duration
	// Duration is the measured time, unless Operations is set.
	Duration time.Duration
	// Operations, if positive, ends the run after that many operations.
	Operations int64

	// Access has the TLS settings, and the user that signs in. Its other fields are not used.
	Access client.Options `json:"-"`
	// Timeout closes a connection that does not answer; zero means ten seconds.
	Timeout time.Duration
	// Seed determines the keys, the values and the choice between reads and writes.
	Seed uint64

	// Proc is the machine's /proc, for the CPU times of other processes; nil leaves them out.
	Proc fs.FS `json:"-"`
	// ServerPIDs are the processes whose CPU time is measured.
	ServerPIDs []int

	// Exchange executes a worker's round on servers that do not speak the Redis protocol; nil for those that do.
	// Workers call it concurrently. It must not keep the operations after it returns. It succeeds or fails as a whole.
	Exchange func(ctx context.Context, worker int, operations []Operation) error `json:"-"`
}

// Operation is one read or write for [Config].Exchange.
type Operation struct {
	Key   []byte
	Value []byte // to write
	Read  bool
}

// Validate returns an error for invalid settings, which names the flags of `katakv bench`.
func (c *Config) Validate() error {
	switch {
	case len(c.Addrs) == 0:
		return errors.New("no server address: set --addrs")
	case c.Connections < 1 || c.Connections > MaxConnections:
		return fmt.Errorf("--connections %d: choose 1 to %d", c.Connections, MaxConnections)
	case c.Pipeline < 1 || c.Pipeline > MaxPipeline:
		return fmt.Errorf("--pipeline %d: choose 1 to %d", c.Pipeline, MaxPipeline)
	case !(c.Rate >= 0 && c.Rate <= MaxRate):
		return fmt.Errorf("--rate %v: choose 0 for no limit, or up to %d ops/s", c.Rate, MaxRate)
	case c.ValueBytes < 0 || c.ValueBytes > MaxValueBytes:
		return fmt.Errorf("--value-bytes %d: choose 0 to %d", c.ValueBytes, MaxValueBytes)
	case c.Keys < 1 || c.Keys > MaxKeys:
		return fmt.Errorf("--keys %d: choose 1 to %d", c.Keys, int64(MaxKeys))
	case c.ReadPercent < 0 || c.ReadPercent > 100:
		return fmt.Errorf("--reads %d: choose a percentage, 0 to 100", c.ReadPercent)
	case c.WaitReplicas < 0:
		return fmt.Errorf("--wait %d: choose 0 for none, or a number of replicas", c.WaitReplicas)
	case c.Warmup < 0 || c.Duration < 0 || c.Timeout < 0 || c.Operations < 0:
		return errors.New("durations and counts must not be negative")
	case c.Duration == 0 && c.Operations == 0:
		return errors.New("the run has no end: set --duration or --operations")
	}
	return nil
}
