package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// Try tests that a node can use the object store as an archive. It writes, lists, reads and deletes a small object,
// which needs every permission that archiving does. The object's name has the node's id, so that several nodes can test
// at once.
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
		err = errors.New("the store does not list an object that was just written: it must be strongly consistent")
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
	return a.remove(ctx, name)
}
