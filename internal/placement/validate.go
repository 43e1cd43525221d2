package placement

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/katakv/katakv"
)

// Validate checks what must hold for every map, and returns the first violation: ids are sorted, unique and below the
// next ones to assign; every slot belongs to exactly one shard; replicas are on distinct known nodes; a shard has one
// to MaxReplicas voters, one of them on the node that should lead.
func (m *Map) Validate() error {
	if m.Version != MapVersion {
		return fmt.Errorf("map version %d is not known, want %d", m.Version, MapVersion)
	}
	if m.Epoch == 0 {
		return errors.New("map epoch is 0")
	}
	if err := m.Settings.validate(); err != nil {
		return err
	}
	if err := m.validateNodes(); err != nil {
		return err
	}
	if err := m.validateUsers(); err != nil {
		return err
	}
	if err := m.validateShards(); err != nil {
		return err
	}
	return m.validateSlots()
}

// validate checks that every setting is in its range.
func (s Settings) validate() error {
	for i := range SettingTable {
		if err := SettingTable[i].validate(SettingTable[i].Name, &s); err != nil {
			return err
		}
	}
	if s.RequestRetention < 0 || s.RequestRetention > katakv.MaxRequestRetention ||
		s.RequestRetention%time.Millisecond != 0 {
		return fmt.Errorf("settings: request id retention is %v, want up to %v in whole milliseconds",
			s.RequestRetention, katakv.MaxRequestRetention)
	}
	if err := s.Limits.validate(); err != nil {
		return err
	}
	if !s.Consistency.Valid() {
		return fmt.Errorf("settings: invalid default read consistency %v", s.Consistency)
	}
	if reads := s.StrongReads.OrDefault(); reads != StrongReadsLease && reads != StrongReadsIndex {
		return fmt.Errorf("settings: strong reads by %q, want %q or %q", reads, StrongReadsLease, StrongReadsIndex)
	}
	return nil
}

// validateNodes checks that nodes are sorted by id, valid, and support the cluster's feature level.
func (m *Map) validateNodes() error {
	if len(m.Nodes) < 1 || len(m.Nodes) > katakv.MaxNodes {
		return fmt.Errorf("%d nodes, want 1 to %d", len(m.Nodes), katakv.MaxNodes)
	}
	last := katakv.NodeID(0)
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.ID <= last {
			return fmt.Errorf("node %v at position %d does not follow %v", n.ID, i, last)
		}
		last = n.ID
		if err := n.validate(); err != nil {
			return fmt.Errorf("node %v: %w", n.ID, err)
		}
		if err := m.checkSupport(n.FeatureLevel); err != nil {
			return fmt.Errorf("node %v: %w", n.ID, err)
		}
	}
	if last >= m.NextNode {
		return fmt.Errorf("node %v is not below the next id %v", last, m.NextNode)
	}
	return nil
}

// validate checks the node's weight, names, state and addresses.
func (n *Node) validate() error {
	if n.Weight < 1 || n.Weight > MaxWeight {
		return fmt.Errorf("weight %d, want 1 to %d", n.Weight, MaxWeight)
	}
	if len(n.Zone) > MaxZoneBytes || !printable(n.Zone) {
		return fmt.Errorf("zone %.80q, want at most %d visible ASCII characters", n.Zone, MaxZoneBytes)
	}
	if len(n.Token) > MaxTokenBytes || !printable(n.Token) {
		return fmt.Errorf("token %.150q, want at most %d visible ASCII characters", n.Token, MaxTokenBytes)
	}
	if n.State != NodeActive && n.State != NodeDraining && n.State != NodeDead {
		return fmt.Errorf("state %.80q is not known", string(n.State))
	}
	if err := checkAddress(n.Sentinel); err != nil {
		return fmt.Errorf("sentinel address %.300q: %w", n.Sentinel, err)
	}
	return n.Addresses.validate()
}

// validate checks the address of each port.
func (a *Addresses) validate() error {
	for _, endpoint := range [...]struct{ name, address string }{
		{"peer", a.Peer},
		{"cluster", a.Cluster},
		{"plain", a.Plain},
		{"http", a.HTTP},
	} {
		if err := checkAddress(endpoint.address); err != nil {
			return fmt.Errorf("%s address %.300q: %w", endpoint.name, endpoint.address, err)
		}
	}
	return nil
}

// checkAddress accepts "host:port", and an empty address for a port that is not open. Only visible characters are
// allowed, because line-based replies to clients contain addresses.
func checkAddress(address string) error {
	if address == "" {
		return nil
	}
	if len(address) > MaxAddressBytes {
		return fmt.Errorf("longer than %d bytes", MaxAddressBytes)
	}
	if !printable(address) {
		return errors.New("characters other than visible ASCII")
	}
	colon := strings.LastIndexByte(address, ':')
	if colon < 1 {
		return errors.New("want HOST:PORT")
	}
	if port, err := strconv.ParseUint(address[colon+1:], 10, 16); err != nil || port == 0 {
		return errors.New("want a port from 1 to 65535")
	}
	return nil
}

// printable reports whether s is visible ASCII, without spaces.
func printable(s string) bool {
	for i := range len(s) {
		if s[i] <= ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}

// validateSlots checks that the ranges of the data shards cover every slot exactly once.
func (m *Map) validateSlots() error {
	if m.Shards[0].Slots != nil {
		return errors.New("the meta shard owns slots")
	}
	var owner [katakv.SlotCount]katakv.ShardID
	owned := 0
	for i := range m.Shards[1:] {
		s := &m.Shards[i+1]
		if s.Slots == nil {
			return fmt.Errorf("shard %v owns no slots", s.ID)
		}
		first, last := int(s.Slots.First), int(s.Slots.Last)
		if first > last || last >= katakv.SlotCount {
			return fmt.Errorf("shard %v: slots %d to %d are not a valid range", s.ID, first, last)
		}
		for n := first; n <= last; n++ {
			if owner[n] != 0 {
				return fmt.Errorf("slot %d is owned by shard %v and shard %v", n, owner[n], s.ID)
			}
			owner[n] = s.ID
		}
		owned += last - first + 1
	}
	if owned != katakv.SlotCount {
		return fmt.Errorf("%d of %d slots have no shard", katakv.SlotCount-owned, katakv.SlotCount)
	}
	return nil
}
