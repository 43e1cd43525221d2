package etcd

import (
	"context"
	"errors"
	"fmt"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
)

// rangeKeys is how many keys a range returns.
const rangeKeys = 100

var errConflict = errors.New("the key has changed")

// goClient is a store's own Go client, with default settings.
type goClient interface {
	put(ctx context.Context, key string) (revision int64, _ error)
	get(ctx context.Context, key string) error
	// swap writes a key if it has a revision.
	swap(ctx context.Context, key string, revision int64) (int64, error)
	// list reads the rangeKeys records with a prefix.
	list(ctx context.Context, prefix string) error
	// watch calls started once it watches a key, and changed for each later write, until ctx ends.
	watch(ctx context.Context, key string, started, changed func()) error
}

type katakvClient struct{ *client.Client }

// open returns a client of all nodes, or one that uses only the first.
func (s *katakvStore) open(t *testing.T, onlyFirst bool) goClient {
	t.Helper()
	addr := s.cluster.Nodes[0].Cluster
	if onlyFirst {
		addr = s.cluster.Nodes[0].Plain
	}
	c, err := client.Open(t.Context(), client.Config{Addresses: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return katakvClient{c}
}

func (c katakvClient) put(ctx context.Context, key string) (int64, error) {
	change, err := c.SetIf(ctx, key, []byte(value), client.Condition{})
	return int64(change.Revision), err
}

func (c katakvClient) get(ctx context.Context, key string) error {
	_, err := c.GetRecord(ctx, key)
	return err
}

func (c katakvClient) swap(ctx context.Context, key string, revision int64) (int64, error) {
	change, err := c.SetIf(ctx, key, []byte(value), client.IfRevision(katakv.Revision(revision)))
	if err == nil && !change.Applied {
		err = errConflict
	}
	return int64(change.Revision), err
}

func (c katakvClient) list(ctx context.Context, prefix string) error {
	count := 0
	for _, err := range c.Range(ctx, client.Prefix(prefix).Limit(rangeKeys)) {
		if err != nil {
			return err
		}
		count++
	}
	return checkCount(count)
}

func checkCount(count int) error {
	if count != rangeKeys {
		return fmt.Errorf("got %d keys, want %d", count, rangeKeys)
	}
	return nil
}

func (c katakvClient) watch(ctx context.Context, key string, started, changed func()) error {
	hasStarted := false
	for event, err := range c.WatchKey(ctx, key) {
		switch {
		case err != nil:
			return err
		case event.Kind == client.EventInterrupted:
			return event.Cause
		case event.Kind == client.EventSynced:
			hasStarted = true
			started()
		case hasStarted:
			changed()
		}
	}
	return nil
}

type etcdClient struct{ *clientv3.Client }

func (s *etcdStore) open(t *testing.T, onlyFirst bool) goClient {
	t.Helper()
	addrs := s.addrs()
	if onlyFirst {
		addrs = addrs[:1]
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: addrs})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return etcdClient{c}
}

func (c etcdClient) put(ctx context.Context, key string) (int64, error) {
	response, err := c.Put(ctx, key, value)
	if err != nil {
		return 0, err
	}
	return response.Header.Revision, nil
}

func (c etcdClient) get(ctx context.Context, key string) error {
	_, err := c.Get(ctx, key)
	return err
}

func (c etcdClient) swap(ctx context.Context, key string, revision int64) (int64, error) {
	isUnchanged := clientv3.Compare(clientv3.ModRevision(key), "=", revision)
	response, err := c.Txn(ctx).If(isUnchanged).Then(clientv3.OpPut(key, value)).Commit()
	switch {
	case err != nil:
		return 0, err
	case !response.Succeeded:
		return 0, errConflict
	}
	return response.Header.Revision, nil
}

func (c etcdClient) list(ctx context.Context, prefix string) error {
	response, err := c.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithLimit(rangeKeys))
	if err != nil {
		return err
	}
	return checkCount(len(response.Kvs))
}

func (c etcdClient) watch(ctx context.Context, key string, started, changed func()) error {
	for response := range c.Watch(ctx, key, clientv3.WithCreatedNotify()) {
		switch {
		case response.Err() != nil:
			return response.Err()
		case response.Created:
			started()
		default:
			changed()
		}
	}
	return ctx.Err()
}
