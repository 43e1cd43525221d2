package compat

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// goRedisApp is the typical work with go-redis.
type goRedisApp struct {
	redis.UniversalClient
	ctx context.Context
}

func newGoRedisApp(ctx context.Context, s setup) (app, error) {
	trusted, err := s.tls()
	if err != nil {
		return nil, err
	}
	if s.Sentinel {
		options := &redis.FailoverOptions{MasterName: masterName, SentinelAddrs: s.Nodes, TLSConfig: trusted, Password: s.Password}
		if *thorough { // go-redis keeps the fastest sentinel: make that the one that hangs, and let it discover the others
			options.SentinelAddrs = s.Nodes[:1]
		}
		if s.DetectHangs {
			options.ReadTimeout, options.DialTimeout = time.Second, 15*time.Second
		}
		return goRedisApp{redis.NewFailoverClient(options), ctx}, nil
	}
	if s.Cluster {
		return goRedisApp{redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: s.Nodes, Protocol: s.Protocol, ReadOnly: s.Replicas, ClientName: s.Name,
			TLSConfig: trusted, Password: s.Password,
			ClusterStateReloadInterval: 5 * time.Second, // by default it asks a node that has died for a minute
		}), ctx}, nil
	}
	return goRedisApp{redis.NewClient(&redis.Options{
		Addr: s.Nodes[0], DB: s.Database, Protocol: s.Protocol, ClientName: s.Name,
		TLSConfig: trusted, Password: s.Password,
	}), ctx}, nil
}

func (a goRedisApp) Save(key string, data []byte, lifetime time.Duration) error {
	return a.Set(a.ctx, key, data, lifetime).Err()
}

func (a goRedisApp) Load(key string, lifetime time.Duration) ([]byte, error) {
	return found(a.GetEx(a.ctx, key, lifetime).Bytes())
}

func (a goRedisApp) Fetch(key string, lifetime time.Duration, computed []byte) ([]byte, error) {
	cached, err := a.Get(a.ctx, key).Bytes()
	if errors.Is(err, redis.Nil) {
		return computed, a.Set(a.ctx, key, computed, lifetime).Err()
	}
	return cached, err
}

func (a goRedisApp) Lock(key string, lifetime time.Duration) ([]byte, error) {
	token := []byte(rand.Text())
	free, err := a.SetNX(a.ctx, key, token, lifetime).Result()
	if !free {
		token = nil
	}
	return token, err
}

func (a goRedisApp) Unlock(key string, token []byte) (bool, error) {
	mine := false
	err := a.Watch(a.ctx, func(tx *redis.Tx) error {
		holder, err := tx.Get(a.ctx, key).Result()
		if mine = holder == string(token); !mine {
			return err
		}
		_, err = tx.TxPipelined(a.ctx, func(p redis.Pipeliner) error { return p.Del(a.ctx, key).Err() })
		return err
	}, key)
	if errors.Is(err, redis.Nil) || errors.Is(err, redis.TxFailedErr) {
		return false, nil
	}
	return mine, err
}

func (a goRedisApp) Allow(key string, limit int, window time.Duration) (bool, error) {
	var n *redis.IntCmd
	_, err := a.TxPipelined(a.ctx, func(p redis.Pipeliner) error {
		p.SetNX(a.ctx, key, 0, window)
		n = p.Incr(a.ctx, key)
		return nil
	})
	return n.Val() <= int64(limit), err
}

func (a goRedisApp) Count(keys ...string) ([]int, error) {
	replies, err := a.Pipelined(a.ctx, func(p redis.Pipeliner) error {
		for _, key := range keys {
			p.Incr(a.ctx, key)
		}
		return nil
	})
	counts := make([]int, len(replies))
	for i, reply := range replies {
		counts[i] = int(reply.(*redis.IntCmd).Val())
	}
	return counts, err
}

func (a goRedisApp) Find(prefix string) (keys []string, err error) {
	var mu sync.Mutex
	scan := func(ctx context.Context, node *redis.Client) error {
		found := node.Scan(ctx, 0, prefix+"*", 100).Iterator()
		for found.Next(ctx) {
			mu.Lock()
			keys = append(keys, found.Val())
			mu.Unlock()
		}
		return found.Err()
	}
	if cluster, ok := a.UniversalClient.(*redis.ClusterClient); ok {
		return keys, cluster.ForEachMaster(a.ctx, scan)
	}
	return keys, scan(a.ctx, a.UniversalClient.(*redis.Client))
}

// found turns the error of a key that is absent into nil.
func found(data []byte, err error) ([]byte, error) {
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return data, err
}
