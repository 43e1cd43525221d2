package e2e

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// hotKeys is the number of keys for which the clients of a workload compete.
const hotKeys = 100

// role is a kind of client. Each sends a pipeline, waits for its replies, and sends the next.
type role struct {
	name     string
	clients  int
	pipeline func(*rand.Rand) [][]any
}

// workload is a set of clients, which are spread evenly over the plain ports of the nodes.
type workload struct {
	name  string
	roles []role
}

var contendedWorkloads = []workload{
	{"pipeline of 500 x (DEL a b; SET c)", []role{{"pipelines", 1, deleteAndSet}}},
	{"36 clients: MSET 10 of 100 keys", []role{{"MSET", 36, setHot}}},
	{"1 client: MGET 100 keys; 12: INCR", []role{{"MGET", 1, getAllHot}, {"INCR", 12, incrementHot}}},
	{"12 clients: MGET 100 keys; 12: INCR", []role{{"MGET", 12, getAllHot}, {"INCR", 12, incrementHot}}},
	{"99 clients: MSET or DEL 10 of 100 keys", []role{{"commands", 99, setOrDeleteHot}}},
	{"36 clients: MULTI on 2 of 100 keys; 12: INCR", []role{{"MULTI", 36, transferHot}, {"INCR", 12, incrementHot}}},
	{"12 clients: script LPOP a; ZADD b; 4: RPUSH a", []role{{"scripts", 12, always([]any{"EVAL", takeJob, 2, "a", "b"})}, {"RPUSH", 4, pushJob}}},
	{"36 clients: script on 2 of 100 keys; 12: INCR", []role{{"scripts", 36, transferHotByScript}, {"INCR", 12, incrementHot}}},
	{"12 clients: 16 GETs of 100 keys; 12: INCR", []role{{"pipelines", 12, getHot}, {"INCR", 12, incrementHot}}},
}

func hotKey(i int) string { return fmt.Sprint("hot:", i) }

func deleteAndSet(*rand.Rand) (commands [][]any) {
	for i := range 500 {
		commands = append(commands, []any{"DEL", fmt.Sprint("a", i), fmt.Sprint("b", i)}, []any{"SET", fmt.Sprint("c", i), 1})
	}
	return commands
}

func setHot(rng *rand.Rand) [][]any {
	command := []any{"MSET"}
	for _, i := range rng.Perm(hotKeys)[:10] {
		command = append(command, hotKey(i), rng.IntN(1000))
	}
	return [][]any{command}
}

func setOrDeleteHot(rng *rand.Rand) [][]any {
	if rng.IntN(2) == 0 {
		return setHot(rng)
	}
	command := []any{"DEL"}
	for _, i := range rng.Perm(hotKeys)[:10] {
		command = append(command, hotKey(i))
	}
	return [][]any{command}
}

func getAllHot(*rand.Rand) [][]any {
	command := []any{"MGET"}
	for i := range hotKeys {
		command = append(command, hotKey(i))
	}
	return [][]any{command}
}

func getHot(rng *rand.Rand) (commands [][]any) {
	for range 16 {
		commands = append(commands, []any{"GET", hotKey(rng.IntN(hotKeys))})
	}
	return commands
}

func incrementHot(rng *rand.Rand) [][]any { return [][]any{{"INCR", hotKey(rng.IntN(hotKeys))}} }

func transferHot(rng *rand.Rand) [][]any {
	return [][]any{{"MULTI"}, {"DECR", hotKey(rng.IntN(hotKeys))}, {"INCR", hotKey(rng.IntN(hotKeys))}, {"EXEC"}}
}

func transferHotByScript(rng *rand.Rand) [][]any {
	return [][]any{{"EVAL", "redis.call('decr', KEYS[1]) redis.call('incr', KEYS[2])", 2, hotKey(rng.IntN(hotKeys)), hotKey(rng.IntN(hotKeys))}}
}

// dialPatiently connects to a plain port without the default timeout, which would assert the speed of commands on large collections.
func dialPatiently(t *testing.T, n *localcluster.Node) *client.Conn {
	t.Helper()
	return harness.DialWith(t, n.Plain, client.Options{Timeout: 2 * harness.Patience})
}

// sendAll sends commands as one pipeline.
func sendAll(ctx context.Context, conn *client.Conn, commands [][]any) error {
	for _, command := range commands {
		if err := conn.Send(command...); err != nil {
			return err
		}
	}
	return conn.Flush(ctx)
}

// exchange sends commands as one pipeline, and returns their replies and the first error among them.
func exchange(ctx context.Context, conn *client.Conn, commands ...[]any) (replies []client.Value, first error) {
	if err := sendAll(ctx, conn, commands); err != nil {
		return nil, err
	}
	for range commands {
		reply, err := conn.Receive(ctx)
		replies, first = append(replies, reply), cmp.Or(first, err)
	}
	return replies, first
}

// run runs the workload until enough reports true, given how many pipelines each role has completed. It returns these
// numbers, and the first error, which ends the run.
func (w *workload) run(t *testing.T, c *localcluster.Cluster, enough func([]int64) bool) ([]int64, error) {
	counts := make([]atomic.Int64, len(w.roles))
	completed := func() (all []int64) {
		for i := range counts {
			all = append(all, counts[i].Load())
		}
		return all
	}
	var clients sync.WaitGroup
	var failure atomic.Pointer[error]
	for r, role := range w.roles {
		for i := range role.clients {
			conn, rng := dialPatiently(t, c.Nodes[i%len(c.Nodes)]), rand.New(rand.NewPCG(uint64(r), uint64(i)))
			clients.Go(func() {
				defer conn.Close()
				for failure.Load() == nil && !enough(completed()) {
					if _, err := exchange(t.Context(), conn, role.pipeline(rng)...); err != nil {
						failure.CompareAndSwap(nil, &err)
					}
					counts[r].Add(1)
				}
			})
		}
	}
	clients.Wait()
	if err := failure.Load(); err != nil {
		return completed(), *err
	}
	return completed(), nil
}

// Conflicts between clients of a healthy cluster cause no errors, and no kind of client starves.
func TestContentionCausesNoErrors(t *testing.T) {
	c := harness.Start(t, localcluster.Options{})
	for _, w := range contendedWorkloads {
		_, err := w.run(t, c, func(completed []int64) bool {
			for r, role := range w.roles {
				if completed[r] < int64(harness.Sized(10, 200)*role.clients) {
					return false
				}
			}
			return true
		})
		if err != nil {
			t.Errorf("%s: %v", w.name, err)
		}
	}
}
