package archive

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/history"
)

// Archive reads and writes the objects of one cluster.
type Archive struct {
	store   Store
	cluster katakv.ClusterID
	keys    *Keys
	// timelines select the objects of each shard: see [Archive.Along].
	timelines map[katakv.ShardID]history.Timelines
}

// New returns the archive of a cluster. keys may be nil.
func New(store Store, cluster katakv.ClusterID, keys *Keys) *Archive {
	return &Archive{store: store, cluster: cluster, keys: keys}
}

// Cluster returns the id of the archived cluster.
func (a *Archive) Cluster() katakv.ClusterID { return a.cluster }

// Clusters returns the ids of the clusters that have objects in a store, in ascending order. The id is the first
// segment of each object's name. A store can only list all names, so Clusters reads one name per request, and then
// seeks past that segment.
func Clusters(ctx context.Context, store Store) ([]katakv.ClusterID, error) {
	var found []katakv.ClusterID
	for after := ""; ; {
		first := ""
		err := store.List(ctx, "", after, func(name string, _ int64) bool {
			first, _, _ = strings.Cut(name, "/")
			return false
		})
		if err != nil {
			return nil, &objectError{"list the clusters of the archive", err}
		}
		if first == "" {
			return found, nil
		}
		if id, err := strconv.ParseUint(first, 16, 64); err == nil && katakv.ClusterID(id).String() == first {
			found = append(found, katakv.ClusterID(id))
		}
		after = first + "0" // '0' follows '/' in ASCII, so this skips all names below first + "/"
	}
}

// put compresses a body, encrypts it if the archive has keys, and stores it under a name below the cluster's id. It
// returns the size of the stored object.
func (a *Archive) put(ctx context.Context, name string, body []byte) (int, error) {
	object, err := seal(name, body, a.keys)
	if err == nil {
		err = a.store.Put(ctx, a.path(name), object)
	}
	if err != nil {
		return 0, &objectError{"archive " + name, err}
	}
	return len(object), nil
}

func (a *Archive) get(ctx context.Context, name string) ([]byte, error) {
	object, err := a.store.Get(ctx, a.path(name))
	if err != nil {
		return nil, &objectError{"read " + name + " from the archive", err}
	}
	return open(name, object, a.keys)
}

// list calls visit for each of the cluster's objects in a folder, in ascending order of names, until visit returns
// false. It starts after the name after, unless that is empty. Both after and the visited names are relative to the
// folder.
func (a *Archive) list(ctx context.Context, folder, after string, visit func(name string, size int64) bool) error {
	prefix := a.path(folder)
	if after != "" {
		after = prefix + after
	}
	err := a.store.List(ctx, prefix, after, func(name string, size int64) bool {
		return visit(strings.TrimPrefix(name, prefix), size)
	})
	if err != nil {
		return &objectError{"list " + folder + " of the archive", err}
	}
	return nil
}

func (a *Archive) remove(ctx context.Context, name string) error {
	if err := a.store.Delete(ctx, a.path(name)); err != nil {
		return &objectError{"delete " + name + " from the archive", err}
	}
	return nil
}

func (a *Archive) path(name string) string { return a.cluster.String() + "/" + name }

// indexDigits is the length of the largest index, so that names have the order of their indexes.
const indexDigits = 20

func formatIndex(i katakv.Index) string { return fmt.Sprintf("%0*d", indexDigits, uint64(i)) }

func parseIndex(text string) (katakv.Index, bool) {
	i, err := strconv.ParseUint(text, 10, 64)
	return katakv.Index(i), err == nil && len(text) == indexDigits && i < math.MaxUint64
}
