package survivor

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// Inspect reports which replicas the data directory of a stopped node holds, and where their logs end, as input for a
// recovery plan. It works on a temporary copy of the state, which it deletes. fatal is called if the engine's files are
// damaged, and must not return.
func Inspect(path string, fatal func(error)) (*recovery.Report, error) {
	dir, err := datadir.OpenStopped(path)
	if err != nil {
		return nil, err
	}
	if dir.Interrupted() {
		err := fmt.Errorf("the recovery of data directory %s was interrupted: run 'katakv recover apply' again", path)
		return nil, errors.Join(err, dir.Close())
	}
	report, err := inspect(dir, fatal)
	return report, errors.Join(err, dir.Abandon(), dir.Close())
}

// inspect builds the report of a surviving data directory. It replays the Raft logs on a copy of the engine, because
// the engine alone lacks the latest entries, which may also split shards or change the cluster map.
func inspect(dir *datadir.Rebuild, fatal func(error)) (*recovery.Report, error) {
	cached, err := dir.Map()
	if err != nil || cached == nil {
		return nil, errors.Join(err, fmt.Errorf("data directory %s has no cluster map", dir.Path()))
	}
	s, err := copyState(dir, fatal)
	if err != nil {
		return nil, err
	}
	id := dir.Identity()
	return &recovery.Report{
		Version: recovery.Version, Cluster: id.Cluster, Node: id.Node, Suspect: s.suspect, Replicas: s.replicas,
		Map: inventory.NewestMap(s, cached),
	}, s.Close()
}
