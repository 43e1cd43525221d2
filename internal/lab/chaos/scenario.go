package chaos

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/lab/faultfs"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/powercut"
)

// networkKind is how the nodes of a scenario are connected.
type networkKind int

const (
	loopback networkKind = iota // the loopback interface
	bridged                     // network namespaces and a bridge, whose links can be cut
	switched                    // network namespaces and a switch, whose links can also be slow
)

// diskKind is where the nodes of a scenario keep their data.
type diskKind int

const (
	plainDisk  diskKind = iota // in a normal directory
	powerDisk                  // on a disk that can lose its power, or be full
	faultyDisk                 // on a disk whose syncs can fail or hang
)

// Scenario is a schedule of faults and the environment that it needs.
type Scenario struct {
	// Name selects the scenario, Title describes it in a sentence.
	Name, Title string

	nodes    int // the least number; Options may ask for more
	replicas int // zero means the cluster's default
	joins    int // nodes that join at the beginning
	tellers  int // see clientsConfig
	network  networkKind
	disk     diskKind
	nemesis  nemesis
}

// scenarios are all scenarios.
var scenarios = []*Scenario{
	{
		Name: "kill", Title: "kill -9 of random nodes",
		nemesis: repeat(killOne, 0.5, 3),
	},
	{
		Name: "kill-leaders", Title: "repeated kill -9 of one shard's leader",
		nemesis: repeat(killLeader, 0.3, 2),
	},
	{
		Name: "kill-all", Title: "kill -9 of all nodes at once",
		nemesis: repeat(killAll, 3, 8),
	},
	{
		Name: "pause", Title: "leaders are suspended (SIGSTOP) for up to 8 seconds",
		nemesis: repeat(pauseLeader, 0.5, 3),
	},
	{
		Name: "rolling", Title: "graceful rolling restarts (SIGTERM)",
		nemesis: repeat(rollingRestart, 1, 3),
	},
	{
		Name:    "old-copy",
		Title:   "a node is started from an old copy of its data while another one is down, and must refuse",
		nemesis: repeat(putOldCopyBack, 0.5, 2),
	},
	{
		Name:  "members",
		Title: "a node joins, others are drained, declared dead and readmitted, while nodes are killed",
		nodes: 4, replicas: 3, joins: 1, nemesis: membersChange,
	},
	{
		Name: "bank",
		Title: "clients move money between all shards while nodes die, join and are drained, links are cut " +
			"and shards split",
		nodes: 4, replicas: 3, joins: 1, tellers: 12, network: bridged, nemesis: bankFaults,
	},
	{
		Name: "cut", Title: "network partitions between pairs of nodes",
		network: bridged, nemesis: repeat(cutPair, 0.5, 3),
	},
	{
		Name: "cut-subscribers", Title: "network partitions between the nodes of a publisher and a subscriber",
		network: bridged, nemesis: repeat(cutSubscriber, 0.5, 1),
	},
	{
		Name: "one-way", Title: "one-way network partitions",
		network: bridged, nemesis: repeat(cutOneWay, 0.5, 3),
	},
	{
		Name: "isolate", Title: "a leader is cut off from the other nodes, or from clients too",
		network: bridged, nemesis: repeat(isolateLeader, 0.5, 3),
	},
	{
		Name: "flap", Title: "links flap, connections are reset",
		network: bridged, nemesis: repeat(flap, 0.3, 1.5),
	},
	{
		Name: "bad-network", Title: "delay, jitter, loss, duplicates, reordering",
		network: switched, nemesis: afterSlowNode(delayLinks, repeat(degrade, 0.2, 2)),
	},
	{
		Name: "packet-loss", Title: "a leader keeps losing 10 % of its packets",
		network: switched, nemesis: afterSlowNode(losePackets, repeat(isolateLeader, 2, 6)),
	},
	{
		Name: "failing-link", Title: "a leader's link fails for 2 of every 12 seconds",
		network: bridged, nemesis: failLinkRepeatedly,
	},
	{
		Name: "power", Title: "one node at a time loses power and its unsynced writes",
		disk: powerDisk, nemesis: repeat(cutPowerOfOne, 0.5, 3),
	},
	{
		Name: "power-all", Title: "all nodes lose power at once",
		disk: powerDisk, nemesis: repeat(cutPowerOfAll, 3, 8),
	},
	{
		Name: "fsync", Title: "a sync fails on two of five nodes: each stops for good and says what to do",
		nodes: 5, replicas: 5, disk: faultyDisk, nemesis: failSyncs,
	},
	{
		Name: "full-disk", Title: "the disk of one node is full for a while",
		disk: powerDisk, nemesis: repeat(fillDisk, 1, 4),
	},
	{
		Name: "slow-disk", Title: "syncs are slow or hang",
		disk: faultyDisk, nemesis: afterSlowNode(delaySyncs, repeat(slowDisk, 0.5, 3)),
	},
	{
		Name: "mixed", Title: "processes, disks and network of five nodes, all at once",
		nodes: 5, network: switched, disk: powerDisk, nemesis: mixed,
	},
}

// Scenarios returns all scenarios.
func Scenarios() []*Scenario { return append([]*Scenario(nil), scenarios...) }

// Find returns the scenarios with the given names; "all" stands for all scenarios.
func Find(names ...string) ([]*Scenario, error) {
	var found []*Scenario
	for _, name := range names {
		if name == "all" {
			found = append(found, scenarios...)
			continue
		}
		at := len(found)
		for _, s := range scenarios {
			if s.Name == name {
				found = append(found, s)
			}
		}
		if len(found) == at {
			return nil, fmt.Errorf("there is no scenario %q; there are: %s", name, strings.Join(Names(), ", "))
		}
	}
	return found, nil
}

// Names returns the names of all scenarios.
func Names() []string {
	names := make([]string, len(scenarios))
	for i, s := range scenarios {
		names[i] = s.Name
	}
	return names
}

// Missing returns nil if the scenario can run on this machine, and otherwise the reason: some need root and certain
// system tools.
func (s *Scenario) Missing(ctx context.Context) error {
	var network, disk error
	if s.network != loopback {
		if err := faultnet.Available(ctx); err != nil {
			network = fmt.Errorf("networks that can be cut: %w", err)
		}
	}
	switch s.disk {
	case powerDisk:
		if err := powercut.Available(); err != nil {
			disk = fmt.Errorf("disks that can lose power: %w", err)
		}
	case faultyDisk:
		if err := faultfs.Available(); err != nil {
			disk = fmt.Errorf("disks whose syncs fail: %w", err)
		}
	}
	return errors.Join(network, disk)
}
