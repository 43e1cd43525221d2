package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// putOldCopyBack starts a node from an old copy of its data directory while another node is down. Together with the
// third node it would form a majority that has forgotten writes, so it must refuse to start. Then the node continues
// with its latest directory.
func putOldCopyBack(ctx context.Context, h *injector) error {
	order := h.rng.Perm(len(h.cluster.Nodes))
	victim, witness, down := h.cluster.Nodes[order[0]], h.cluster.Nodes[order[1]], h.cluster.Nodes[order[2]]
	old, latest := filepath.Join(h.dir, "old-copy"), filepath.Join(h.dir, "latest")
	if err := h.terminate(victim); err != nil {
		return err
	}
	if err := os.CopyFS(old, os.DirFS(victim.Data)); err != nil {
		return fmt.Errorf("copy the data directory of node %d: %w", victim.ID, err)
	}
	if err := h.start(victim); err != nil {
		return err
	}
	if !h.awaitSeen(ctx, old, victim, witness) {
		return os.RemoveAll(old)
	}
	h.sleep(ctx, 0.5, 3) // the copy lacks what clients write now
	err := errors.Join(h.kill(down), h.kill(victim), os.Rename(victim.Data, latest), os.Rename(old, victim.Data))
	if err != nil {
		return err
	}
	end := h.faults.begin(FaultOldCopy, victim.ID, "node %d, while node %d is down", victim.ID, down.ID)
	h.change(victim.ID, func(c *condition) { c.mayStop = true })
	err = h.expectRefusal(victim, "its data directory is an old copy")
	end()
	err = errors.Join(err, os.RemoveAll(victim.Data), os.Rename(latest, victim.Data))
	if err != nil {
		return err
	}
	return h.startAll(ctx)
}

// awaitSeen waits until witness has recorded, on its disk, a start of another node that a copy of that node's directory
// lacks. The node's own directory cannot tell: on a busy machine it may not have recorded the new start yet.
func (h *injector) awaitSeen(ctx context.Context, copied string, started, witness *localcluster.Node) bool {
	const timeout = 20 * time.Second
	for deadline := clock.Monotonic() + timeout; clock.Monotonic() < deadline; {
		var identity struct {
			Boot katakv.BootID `json:"boot"`
		}
		var peers struct {
			Starts map[katakv.NodeID]struct {
				Boot katakv.BootID `json:"boot"`
			} `json:"starts"`
		}
		err := errors.Join(readJSON(filepath.Join(copied, "IDENTITY"), &identity),
			readJSON(filepath.Join(witness.Data, "PEERS"), &peers))
		if err == nil && peers.Starts[katakv.NodeID(started.ID)].Boot > identity.Boot {
			return true
		}
		if !h.sleep(ctx, 0.05, 0.1) {
			return false
		}
	}
	return false
}

func readJSON(path string, to any) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}
