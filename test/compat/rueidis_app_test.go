package compat

import (
	"context"
	"crypto/rand"
	"net"
	"time"

	"github.com/redis/rueidis"
)

// rueidisApp is the typical work with rueidis.
type rueidisApp struct {
	rueidis.Client
	ctx context.Context
}

func newRueidisApp(ctx context.Context, s setup) (app, error) {
	option := rueidis.ClientOption{
		InitAddress: s.Nodes, ForceSingleClient: !s.Cluster, SelectDB: s.Database, AlwaysRESP2: s.Protocol == 2,
		ClientName: s.Name, DisableCache: true,
	}
	if s.Sentinel {
		option = rueidis.ClientOption{InitAddress: s.Nodes, Sentinel: rueidis.SentinelOption{MasterSet: masterName}}
	}
	if s.DetectHangs {
		option.Sentinel.Dialer = net.Dialer{Timeout: 2 * time.Second, KeepAlive: time.Second}
	}
	if s.Replicas {
		option.SendToReplicas = func(cmd rueidis.Completed) bool { return cmd.IsReadOnly() }
	}
	client, err := rueidis.NewClient(option)
	return rueidisApp{client, ctx}, err
}

func (a rueidisApp) Save(key string, data []byte, lifetime time.Duration) error {
	return a.Do(a.ctx, a.B().Set().Key(key).Value(rueidis.BinaryString(data)).Px(lifetime).Build()).Error()
}

func (a rueidisApp) Load(key string, lifetime time.Duration) ([]byte, error) {
	return foundByRueidis(a.Do(a.ctx, a.B().Getex().Key(key).Px(lifetime).Build()).AsBytes())
}

func (a rueidisApp) Fetch(key string, lifetime time.Duration, computed []byte) ([]byte, error) {
	cached, err := a.Do(a.ctx, a.B().Get().Key(key).Build()).AsBytes()
	if rueidis.IsRedisNil(err) {
		return computed, a.Save(key, computed, lifetime)
	}
	return cached, err
}

func (a rueidisApp) Lock(key string, lifetime time.Duration) ([]byte, error) {
	token := rand.Text()
	err := a.Do(a.ctx, a.B().Set().Key(key).Value(token).Nx().Px(lifetime).Build()).Error()
	return foundByRueidis([]byte(token), err)
}

func (a rueidisApp) Unlock(key string, token []byte) (mine bool, err error) {
	err = a.Dedicated(func(c rueidis.DedicatedClient) error {
		if err := c.Do(a.ctx, c.B().Watch().Key(key).Build()).Error(); err != nil {
			return err
		}
		holder, err := c.Do(a.ctx, c.B().Get().Key(key).Build()).ToString()
		if err != nil || holder != string(token) {
			_ = c.Do(a.ctx, c.B().Unwatch().Build())
			return err
		}
		replies := c.DoMulti(a.ctx, c.B().Multi().Build(), c.B().Del().Key(key).Build(), c.B().Exec().Build())
		err = replies[2].Error()
		mine = err == nil
		return err
	})
	if rueidis.IsRedisNil(err) { // there is no lock, or it changed hands meanwhile
		return false, nil
	}
	return mine, err
}

func (a rueidisApp) Allow(key string, limit int, window time.Duration) (bool, error) {
	replies := a.DoMulti(a.ctx, a.B().Multi().Build(),
		a.B().Set().Key(key).Value("0").Nx().Px(window).Build(), a.B().Incr().Key(key).Build(), a.B().Exec().Build())
	results, err := replies[3].ToArray()
	if err != nil {
		return false, err
	}
	n, err := results[1].AsInt64()
	return n <= int64(limit), err
}

func (a rueidisApp) Count(keys ...string) ([]int, error) {
	var commands rueidis.Commands
	for _, key := range keys {
		commands = append(commands, a.B().Incr().Key(key).Build())
	}
	counts := make([]int, len(keys))
	for i, reply := range a.DoMulti(a.ctx, commands...) {
		n, err := reply.AsInt64()
		if err != nil {
			return nil, err
		}
		counts[i] = int(n)
	}
	return counts, nil
}

func (a rueidisApp) Find(prefix string) (keys []string, err error) {
	for _, node := range a.Nodes() {
		for cursor := uint64(0); ; {
			page, err := node.Do(a.ctx, node.B().Scan().Cursor(cursor).Match(prefix+"*").Count(100).Build()).AsScanEntry()
			if err != nil {
				return nil, err
			}
			keys = append(keys, page.Elements...)
			if cursor = page.Cursor; cursor == 0 {
				break
			}
		}
	}
	return keys, nil
}

func (a rueidisApp) Close() error {
	a.Client.Close()
	return nil
}

// foundByRueidis turns the error of a key that is absent into nil.
func foundByRueidis(data []byte, err error) ([]byte, error) {
	if rueidis.IsRedisNil(err) {
		return nil, nil
	}
	return data, err
}
