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

// putOldCopyBack is a fault that tests the detection of a rolled-back data directory. It starts a victim node from an
// old copy of its directory while a second node is down. The victim and the third node, the witness, would form a
// majority that has forgotten writes, so the victim must refuse to start. Afterwards the victim gets its latest
// directory back, and all nodes are started.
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
	// The copy can be recognized as old only if the witness knows of a later start of the victim.
	if !h.awaitStartRecorded(ctx, old, victim, witness) {
		return os.RemoveAll(old)
	}
	h.sleep(ctx, 0.5, 3) // the copy lacks what clients write now
	err := errors.Join(h.kill(down), h.kill(victim), os.Rename(victim.Data, latest), os.Rename(old, victim.Data))
	if err != nil {
		return err
	}
	end := h.faults.begin(FaultOldCopy, victim.ID, "node %d, while node %d is down", victim.ID, down.ID)
	// The victim is expected to exit by itself, which must not count as a violation.
	h.change(victim.ID, func(c *condition) { c.mayStop = true })
	err = h.expectRefusal(victim, "its data directory is an old copy")
	end()
	err = errors.Join(err, os.RemoveAll(victim.Data), os.Rename(latest, victim.Data))
	if err != nil {
		return err
	}
	return h.startAll(ctx)
}

// awaitStartRecorded waits until witness has persisted a newer boot id of the node started than the one in copied, an
// old copy of that node's data directory. From then on the witness can detect a start from that copy. It returns false
// after a timeout, or if ctx ends. The started node's own directory is no evidence: on a busy machine the node may not
// have recorded its new start yet.
func (h *injector) awaitStartRecorded(ctx context.Context, copied string, started, witness *localcluster.Node) bool {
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
