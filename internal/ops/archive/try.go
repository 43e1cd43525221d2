package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/katakv/katakv"
)

// orderProbes is how many objects [Archive.TryOrder] lists. A random order of 12 is sorted once in 479 million.
const orderProbes = 12

var errNotListed = errors.New("the store does not list an object that was just written: it must be strongly consistent")

// Try tests that a node can use the object store as an archive. It writes, lists, reads and deletes a small object,
// which needs every permission that archiving does. The object's name has the node's id, so that several nodes can test
// at once. It then calls [Archive.TryOrder].
func (a *Archive) Try(ctx context.Context, node katakv.NodeID) error {
	const folder = "try/"
	name, body := folder+node.String(), []byte("katakv tries whether it can use this store")
	if _, err := a.put(ctx, name, body); err != nil {
		return err
	}
	found := false
	err := a.list(ctx, folder, "", func(listed string, _ int64) bool {
		found = found || folder+listed == name
		return true
	})
	if err == nil && !found {
		err = errNotListed
	}
	if err != nil {
		return err
	}
	read, err := a.get(ctx, name)
	if err == nil && !bytes.Equal(read, body) {
		err = fmt.Errorf("the store returned different data than was written to %s", name)
	}
	if err != nil {
		return err
	}
	if err := a.remove(ctx, name); err != nil {
		return err
	}
	return a.TryOrder(ctx, node)
}

// TryOrder tests that the store lists objects in sorted order, and returns [ErrUnsorted] if not. Archiving would not
// notice that, since it mostly reads only the first name of a listing. A restore would.
func (a *Archive) TryOrder(ctx context.Context, node katakv.NodeID) error {
	if _, sortsItself := a.store.(*Directory); sortsItself {
		return nil
	}
	folder := "try-order/" + node.String() + "/"
	var even, odd []string
	for i := 0; i < orderProbes; i += 2 {
		even = append(even, fmt.Sprintf("%s%02d", folder, i))
		odd = append(odd, fmt.Sprintf("%s%02d", folder, i+1))
	}
	put := func(name string) error {
		_, err := a.put(ctx, name, []byte(name))
		return err
	}
	// The two rounds keep a listing by age from being sorted, whether it begins with the oldest or the newest.
	err := inParallel(even, put)
	if err == nil {
		err = inParallel(odd, put)
	}
	listed := 0
	if err == nil {
		err = a.list(ctx, folder, "", func(string, int64) bool {
			listed++
			return true
		})
	}
	if err == nil && listed < orderProbes {
		err = errNotListed
	}
	removal := inParallel(append(even, odd...), func(name string) error { return a.remove(ctx, name) })
	return cmp.Or(err, removal)
}

// inParallel calls do for all names at once, and returns one of the errors.
func inParallel(names []string, do func(name string) error) error {
	failures := make([]error, len(names))
	var running sync.WaitGroup
	for i, name := range names {
		running.Go(func() { failures[i] = do(name) })
	}
	running.Wait()
	return cmp.Or(failures...)
}
