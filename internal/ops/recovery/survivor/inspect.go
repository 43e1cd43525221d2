package survivor

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// Inspect reports what the data directory of a stopped node holds. fatal is called if the files of its state are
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

// inspect applies the logs to a copy of the state, because only then does the state show how far the replicas have got.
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
