package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// appendTo encodes a Hello:
//
//	kind version oldest cluster from to boot (uvarints) carries(1 B) purpose(1 B) error(text)
//	[marks(text) outdated(1 B) [level max-level epoch (uvarints) [authenticates(1 B)]]]
//
// Nothing up to the end of error ever changes, so that nodes of any two versions can tell each other why they refuse
// the connection. Later versions added the fields in brackets.
func (m *Hello) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindHello))
	dst = appendUvarints(dst,
		uint64(m.Version), uint64(m.Oldest), uint64(m.Cluster), uint64(m.From), uint64(m.To), uint64(m.Boot))
	dst = append(dst, byte(m.Carries), byte(m.Purpose))
	dst = appendText(dst, m.Error)
	dst = appendBool(appendText(dst, m.Marks), m.Outdated)
	dst = appendUvarints(dst, uint64(m.FeatureLevel), uint64(m.MaxFeatureLevel), uint64(m.Epoch))
	return appendBool(dst, m.Authenticates)
}

// decodeHello decodes the first message of a connection between nodes. Older releases do not send the last groups
// of fields, which then stay zero.
func decodeHello(d *decoder) Message {
	m := &Hello{
		Version: d.uint32(),
		Oldest:  d.uint32(),
		Cluster: katakv.ClusterID(d.uvarint()),
		From:    katakv.NodeID(d.uvarint()),
		To:      katakv.NodeID(d.uvarint()),
		Boot:    katakv.BootID(d.uvarint()),
		Carries: Class(d.byte()),
		Purpose: Purpose(d.byte()),
		Error:   d.text(),
	}
	if d.more() {
		m.Marks, m.Outdated = d.text(), d.bool()
	}
	if d.more() {
		m.FeatureLevel, m.MaxFeatureLevel, m.Epoch = d.featureLevel(), d.featureLevel(), katakv.Epoch(d.uvarint())
	}
	if d.more() {
		m.Authenticates = d.bool()
	}
	return m
}

func (m *Challenge) appendTo(dst []byte) []byte {
	dst = appendText(append(dst, byte(kindChallenge)), m.KeyID)
	return appendBool(dst, m.Required)
}

func (m *Login) appendTo(dst []byte) []byte {
	dst = appendBool(append(dst, byte(kindLogin)), m.Member)
	return appendText(appendText(dst, m.User), m.Password)
}

func decodeLogin(d *decoder) Message {
	return &Login{Member: d.bool(), User: d.text(), Password: d.text()}
}

// appendTo encodes a node's answer to a NodeStatusRequest on an admin connection.
func (m *NodeStatus) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindNodeStatus))
	dst = appendUvarints(dst, uint64(m.Cluster), uint64(m.Node))
	dst = appendBool(dst, m.Empty)
	dst = appendBool(dst, m.Active)
	dst = appendText(dst, m.Zone)
	dst = appendAddresses(dst, &m.Addresses)
	dst = appendBytes(dst, m.Map)
	dst = appendText(dst, m.Version)
	dst = binary.AppendUvarint(dst, uint64(m.FeatureLevel))
	hasProcess := m.Process != "" || m.LastWrite != 0
	if m.Starting == "" && !m.Files && m.Snapshot == 0 && !hasProcess {
		return dst
	}
	dst = binary.AppendUvarint(appendBool(appendText(dst, m.Starting), m.Files), uint64(m.Snapshot))
	if !hasProcess {
		return dst
	}
	return binary.AppendUvarint(appendText(dst, m.Process), uint64(m.LastWrite))
}

// decodeNodeStatus decodes a node's answer to a NodeStatusRequest. The fields of the literal are read in the order in
// which they are written here, which is their order on the wire.
func decodeNodeStatus(d *decoder) Message {
	m := &NodeStatus{
		Cluster:      katakv.ClusterID(d.uvarint()),
		Node:         katakv.NodeID(d.uvarint()),
		Empty:        d.bool(),
		Active:       d.bool(),
		Zone:         d.text(),
		Addresses:    d.addresses(),
		Map:          d.bytes(placement.MaxMapBytes),
		Version:      d.text(),
		FeatureLevel: d.featureLevel(),
	}
	if d.more() {
		m.Starting, m.Files, m.Snapshot = d.text(), d.bool(), katakv.ClusterID(d.uvarint())
	}
	if d.more() {
		m.Process, m.LastWrite = d.text(), int64(d.uvarint())
	}
	return m
}

func appendAddresses(dst []byte, a *placement.Addresses) []byte {
	dst = appendText(dst, a.Peer)
	dst = appendText(dst, a.Cluster)
	dst = appendText(dst, a.Plain)
	return appendText(dst, a.HTTP)
}

func (d *decoder) addresses() placement.Addresses {
	return placement.Addresses{Peer: d.text(), Cluster: d.text(), Plain: d.text(), HTTP: d.text()}
}

func (m *JoinRequest) appendTo(dst []byte) []byte {
	dst = appendText(append(dst, byte(kindJoinRequest)), m.Token)
	dst = appendText(dst, m.Zone)
	dst = binary.AppendUvarint(dst, uint64(m.Weight))
	dst = appendAddresses(dst, &m.Addresses)
	return binary.AppendUvarint(dst, uint64(m.FeatureLevel))
}

func decodeJoinRequest(d *decoder) Message {
	return &JoinRequest{
		Token: d.text(), Zone: d.text(), Weight: d.uint32(), Addresses: d.addresses(), FeatureLevel: d.featureLevel(),
	}
}

func (m *JoinReply) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindJoinReply)), uint64(m.Node))
	dst = appendBytes(dst, m.Map)
	dst = appendText(dst, m.Error)
	return appendBool(dst, m.Again)
}

func decodeJoinReply(d *decoder) Message {
	return &JoinReply{
		Node: katakv.NodeID(d.uvarint()), Map: d.bytes(placement.MaxMapBytes), Error: d.text(), Again: d.bool(),
	}
}

func (*NodeStatusRequest) appendTo(dst []byte) []byte {
	return append(dst, byte(kindNodeStatusRequest))
}

func (m *BootstrapRequest) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindBootstrapRequest)), uint64(m.Node))
	return appendBytes(appendBool(dst, m.Activate), m.Map)
}

func (m *BootstrapReply) appendTo(dst []byte) []byte {
	return appendText(append(dst, byte(kindBootstrapReply)), m.Error)
}

func (m *AdminError) appendTo(dst []byte) []byte {
	return appendText(append(dst, byte(kindAdminError)), m.Error)
}
