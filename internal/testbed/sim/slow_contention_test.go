package sim

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

type connected struct{}

func (connected) Gone() bool { return false }

// While all disks stall, transactions hold their locks for longer than a write usually waits to be proposed. Writes without conflicts only get slower then,
// so contended ones must not fail either.
func TestContentionWhileDisksStall(t *testing.T) {
	a, b, one := []byte("a"), []byte("b"), []byte("1")
	operations := []command.Operation{
		command.New("incr", a), command.New("mset", a, one, b, one),
		command.New("eval", []byte("redis.call('incr', KEYS[1]) redis.call('incr', KEYS[2])"), []byte("2"), a, b),
	}
	for seed := uint64(1); seed <= 3; seed++ {
		c := newLoadedCluster(t, Options{Seed: seed, Nodes: 3, Timeout: katakv.DefaultRequestTimeout})
		answered := make([]int, 3*len(operations))
		var send func(client int)
		send = func(client int) {
			op := operations[client/3]
			batch := &router.Batch{Calls: []router.Call{{Operation: op}}, Order: router.OrderStrict, Client: connected{}}
			c.Node(client%3).submitInStages(client, batch, func(calls []router.Call) {
				if err := calls[0].Reply.Err; err != nil {
					t.Errorf("seed %d: %s: %v", seed, op.Spec.Name, err)
					return
				}
				answered[client]++
				send(client)
			})
		}
		for client := range answered {
			send(client)
		}
		usual := c.opts.Disk
		for _, disk := range []Disk{usual, {MinSync: 1800 * time.Millisecond, MaxSync: 2 * time.Second}, usual, usual, usual} {
			clear(answered)
			c.opts.Disk = disk
			if err := c.Run(time.Second); err != nil {
				t.Fatal(err)
			}
		}
		for client, n := range answered {
			if n == 0 {
				t.Errorf("seed %d: client %d has stopped", seed, client)
			}
		}
	}
}
