package bench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/placement"
)

// oneAddressLoads are the loads of clients that know a single address.
var oneAddressLoads = []peerLoad{
	{"GET, one connection", load{connections: 1, depth: 1, reads: 100}},
	{"GET, 64 connections", load{connections: 64, depth: 1, reads: 100}},
	{"GET, 64 connections, 16 in a pipeline", load{connections: 64, depth: 16, reads: 100}},
	{"SET, 64 connections", load{connections: 64, depth: 1}},
	{"SET, 64 connections, 16 in a pipeline", load{connections: 64, depth: 16}},
}

// MeasureOneAddress compares one plain port of KataKV with a durable Redis primary that has two replicas. KataKV is measured with its default
// settings once the leaders have followed the load, and with evenly spread leaders, to which it forwards two thirds of the requests.
func MeasureOneAddress(ctx context.Context, options PeersOptions) (*PeersReport, error) {
	primary := func(name, server string) starter {
		return starter{name, func(home string) (*system, error) {
			return startRedis(ctx, server, "always", home, noCluster, redisReplicas)
		}}
	}
	plain := func(name string, prepare func(*system, context.Context) error) starter {
		return starter{name, func(home string) (*system, error) {
			s, err := startKataKV(ctx, options.Binary, home)
			if err != nil {
				return nil, err
			}
			s.addrs, s.standalone = s.plain[:1], true
			if err := prepare(s, ctx); err != nil {
				s.stop()
				return nil, err
			}
			return s, nil
		}}
	}
	starters := []starter{primary("Redis, durable", options.redis()), plain(ownName, (*system).attractLeaders), plain("KataKV, even", (*system).spreadLeaders)}
	if options.Valkey != "" {
		starters = append(starters, primary("Valkey, durable", options.Valkey))
	}
	return measurePeers(ctx, options, starters, oneAddressLoads)
}

// attractLeaders reads through the first node until it leads all data shards.
func (s *system) attractLeaders(ctx context.Context) error {
	return until(ctx, time.Minute, func() error {
		if _, err := s.measure(ctx, oneAddressLoads[0].load, timing{duration: time.Second}, 0); err != nil {
			return err
		}
		var view adminapi.ClusterView
		if err := adminapi.Fetch(ctx, s.http, "/v1/cluster", &view); err != nil {
			return err
		}
		for _, shard := range view.Shards[1:] {
			if shard.Leader != view.Self {
				return fmt.Errorf("the leader of %v has not followed the clients", shard.ID)
			}
		}
		return nil
	})
}

func (s *system) spreadLeaders(ctx context.Context) error {
	_, err := adminapi.Change(ctx, s.http, placement.Change{SetLeaderPlacement: &placement.SetLeaderPlacement{Placement: placement.LeadersEven}}, true)
	return err
}

// formReplication makes the first server the primary of the others, and waits until they are in sync.
func formReplication(ctx context.Context, addrs []string) error {
	host, port, err := net.SplitHostPort(addrs[0])
	for _, addr := range addrs[1:] {
		err = errors.Join(err, until(ctx, time.Minute, func() error {
			return errors.Join(redisSays(ctx, addr, []any{"REPLICAOF", host, port}, "OK"),
				redisSays(ctx, addr, []any{"INFO", "replication"}, "master_link_status:up"))
		}))
	}
	return err
}
