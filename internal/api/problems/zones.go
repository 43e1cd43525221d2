package problems

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/placement"
)

// criticalZone reports the zones whose loss would stop shards, or returns nil.
func criticalZone(c *cluster) *Problem {
	m := c.layout()
	zones := placement.CriticalZones(m)
	if len(zones) == 0 {
		return nil
	}
	p := &Problem{
		Summary: "The " + DescribeZoneLoss(zones, len(m.Shards)),
		Risk:    "Their keys would be unavailable until the zone returns.",
		Action:  "Replicas are being moved to other zones. Follow the progress with 'katakv status --wait'.",
	}
	switch {
	case !placement.HasEnoughZones(m):
		p.Cause = fmt.Sprintf("The active nodes are not spread over enough zones for %d replicas.", m.Settings.Replicas)
		p.Action = "Add a node in another zone."
	case c.Settings.Hold:
		p.Action = "Replica moves are paused. Resume them with 'katakv set hold=false'."
	case c.Moves.allWait():
		p.Action = addSpace
	}
	for _, zone := range zones {
		p.Shards = append(p.Shards, zone.Shards...)
	}
	slices.Sort(p.Shards)
	p.Shards = slices.Compact(p.Shards)
	return p
}

// layout returns the part of the cluster map that says which replicas are in which zone.
func (c *cluster) layout() *placement.Map {
	m := &placement.Map{Settings: c.Settings}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		state := placement.NodeActive
		switch {
		case n.Dead:
			state = placement.NodeDead
		case n.Draining:
			state = placement.NodeDraining
		}
		m.Nodes = append(m.Nodes, placement.Node{ID: n.ID, Zone: n.Zone, State: state})
	}
	for i := range c.Shards {
		m.Shards = append(m.Shards, placement.Shard{ID: c.Shards[i].ID, Replicas: c.Shards[i].Replicas})
	}
	return m
}

// DescribeZoneLoss describes the critical zones, at least one, of a cluster with that many shards, as in "loss of zone
// a would stop 5 of 13 shards".
func DescribeZoneLoss(zones []placement.CriticalZone, shards int) string {
	if len(zones) == 1 {
		return fmt.Sprintf("loss of zone %s would stop %d of %d shards", zones[0].Zone, len(zones[0].Shards), shards)
	}
	names, most := make([]string, len(zones)), 0
	for i, zone := range zones {
		names[i], most = zone.Zone, max(most, len(zone.Shards))
	}
	return fmt.Sprintf("loss of one of the zones %s would stop up to %d of %d shards", List(names), most, shards)
}
