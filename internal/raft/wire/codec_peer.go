package wire

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog" // installs the command table
	"github.com/katakv/katakv/internal/store/engine"
)

// appendTo encodes a request that is forwarded to another node's replica:
//
//	kind id shard epoch (uvarints) read index count (uvarints) operation* journey(1 B)
//	table(1 B) count (operation entry)* [waited] (uvarints)
//
// read is the consistency level, as in codec_read.go. The second list has the scripts that use the [ScriptTable].
// waited is in nanoseconds.
func (m *Forward) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindForward))
	dst = appendUvarints(dst, m.ID, uint64(m.Shard), uint64(m.Epoch))
	dst = appendConsistency(dst, m.Read)
	dst = appendUvarints(dst, uint64(m.Index), uint64(len(m.Operations)))
	for i := range m.Operations {
		dst = command.AppendOperation(dst, &m.Operations[i])
	}
	dst = appendBool(appendBool(dst, m.Journey), true)
	dst = binary.AppendUvarint(dst, uint64(len(m.Scripts)))
	for _, s := range m.Scripts {
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.Operation)), uint64(s.Entry))
	}
	return binary.AppendUvarint(dst, uint64(m.Waited))
}

// decodeForward decodes a request that another node has forwarded. An operation that is well framed but that this
// program cannot execute, as from a newer release, only sets Invalid: a decoding error would close the connection,
// which other clients' requests share.
func decodeForward(d *decoder) Message {
	m := &Forward{ID: d.uvarint(), Shard: katakv.ShardID(d.uvarint()), Epoch: katakv.Epoch(d.uvarint())}
	m.Read, m.Index = d.consistency(), katakv.Index(d.uvarint())
	count := d.count(MaxForwardOperations)
	if count > 0 {
		m.Operations = make([]command.Operation, 0, count)
	}
	for range count {
		op, rest, err := command.DecodeOperation(d.Data)
		if errors.Is(err, command.ErrInvalidOperation) {
			m.Invalid = katakv.Errorf(katakv.CodeInvalid, "another node cannot decode this request, and has not "+
				"executed it (%v): check that all nodes run the same version", err)
		} else if err != nil {
			d.fail("operation %d: %v", len(m.Operations), err)
			break
		}
		m.Operations = append(m.Operations, op)
		d.Data = rest
	}
	m.Journey = d.bool()
	d.bool() // always true: scripts go through the connection's ScriptTable
	for range d.count(len(m.Operations)) {
		operation, entry := d.uvarint(), d.uvarint()
		if operation >= uint64(len(m.Operations)) || entry >= scriptTableEntries {
			d.fail("script entry %d of operation %d", entry, operation)
			break
		}
		m.Scripts = append(m.Scripts, ScriptEntry{Operation: int(operation), Entry: int(entry)})
	}
	if d.more() {
		m.Waited = max(time.Duration(d.uvarint()), 0)
	}
	return m
}

// appendTo encodes the reply to a forwarded request:
//
//	kind id index (uvarints) level(1 B) age count (uvarints) reply* failed(1 B) [error reply] report
//
// where age is one more than the nanoseconds, 0 if it is not known. A report is as in codec_journey.go.
func (m *ForwardReply) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindForwardReply))
	dst = appendUvarints(dst, m.ID, uint64(m.Index))
	dst = binary.AppendUvarint(append(dst, byte(m.Consistency)), uint64(m.Age+1))
	dst = binary.AppendUvarint(dst, uint64(len(m.Replies)))
	for i := range m.Replies {
		dst = command.AppendReplyWithSubcodes(dst, &m.Replies[i])
	}
	dst = appendBool(dst, m.Err != nil)
	if m.Err != nil {
		reply := command.ErrorReply(m.Err)
		dst = command.AppendReplyWithSubcodes(dst, &reply)
	}
	return appendReport(dst, &m.Journey)
}

// decodeForwardReply decodes the reply to a forwarded request. An error for the whole request is encoded as one more
// reply, which must be an error reply.
func decodeForwardReply(d *decoder) Message {
	m := &ForwardReply{
		ID: d.uvarint(), Index: katakv.Index(d.uvarint()), Consistency: d.consistencyLevel(), Age: d.age(),
	}
	m.Replies = decodeList(d, MaxForwardOperations, d.reply)
	if d.bool() {
		reply := d.reply()
		if m.Err = reply.Err; m.Err == nil {
			d.fail("reply of kind %d for an error", reply.Kind)
		}
	}
	m.Journey = d.report()
	return m
}

// reply decodes the reply to one operation of a forwarded request. After an earlier failure it reads nothing.
func (d *decoder) reply() command.Reply {
	if d.Failed {
		return command.Reply{}
	}
	reply, rest, err := command.DecodeReply(d.Data)
	if err != nil {
		d.fail("reply: %v", err)
		return command.Reply{}
	}
	d.Data = rest
	return reply
}

// appendTo encodes what a node reports about itself to the others:
//
//	kind gossip-version epoch count (uvarints), then shard term (uvarints) for each, then peer(text)
//	stopping(1 B) count (uvarint), then node (uvarint) for each
//	measured version(text); from later versions only: disk-nearly-full(1 B)
//	count (uvarint), then shard node (uvarints) for each replica that lags
//	archived-until (uvarint) archive-problem (text) same-measured(1 B)
//	count (uvarint), then shard since (uvarints) for each shard with keys that are locked for long
//	clients, as in clients.go
//	certificate-expiry full-databases (uvarints) latency, as in latency.go
//	busy(1 B) postponed(1 B) [index-stamp building percent count (uvarints), then each reindexing shard
//	[disk-reserve, as in codec_reserve.go [usages, as in codec_usage.go [count refusal... [history-budget
//	[node log-bytes seconds (uvarints) for each copy [pressure [reliability, as in latency.go
//	[stalled(1 B) for each copy [disk, as in codec_measured.go]]]]]]]]]]
//
// with what was measured as in codec_measured.go.
func (m *Gossip) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindGossip)), m.GossipVersion)
	dst = appendUvarints(dst, uint64(m.Epoch), uint64(len(m.Leading)))
	for _, l := range m.Leading {
		dst = appendUvarints(dst, uint64(l.Shard), uint64(l.Term))
	}
	dst = appendBool(appendText(dst, m.Peer), m.Stopping)
	dst = binary.AppendUvarint(dst, uint64(len(m.Suspects)))
	for _, id := range m.Suspects {
		dst = binary.AppendUvarint(dst, uint64(id))
	}
	dst = appendText(appendMeasured(dst, &m.Measured), m.Version)
	dst = appendBool(dst, m.DiskNearlyFull)
	dst = binary.AppendUvarint(dst, uint64(len(m.Lagging)))
	for _, l := range m.Lagging {
		dst = appendUvarints(dst, uint64(l.Shard), uint64(l.Node))
	}
	dst = appendBool(appendText(binary.AppendUvarint(dst, m.ArchivedUntil), m.ArchiveProblem), m.SameMeasured)
	dst = binary.AppendUvarint(dst, uint64(len(m.Locked)))
	for _, l := range m.Locked {
		dst = appendUvarints(dst, uint64(l.Shard), l.Since)
	}
	dst = binary.AppendUvarint(appendClients(dst, &m.Clients), m.CertificateExpiry)
	dst = appendBool(appendLatency(binary.AppendUvarint(dst, m.FullDatabases), m.Latency), m.Busy)
	// Trailing groups of fields are left out if they are empty. Fields are identified only by position, so an empty
	// group is still written if a later one follows.
	hasDisk := m.Measured.Disk != Disk{}
	hasStalls := slices.ContainsFunc(m.Measured.Copies, func(c Copy) bool { return c.Stalled }) || hasDisk
	hasReliability := m.Latency.Reliability != Reliability{} || hasStalls
	hasPressure := m.Pressure > 0 || hasReliability
	hasEstimates := hasPressure ||
		slices.ContainsFunc(m.Measured.Copies, func(c Copy) bool { return c.Node != 0 })
	hasBudget := m.HistoryBudget > 0 || hasEstimates
	hasRefusals := len(m.Refusals) > 0 || hasBudget
	hasUsages := len(m.Usages) > 0 || hasRefusals
	hasReserve := m.DiskReserve.Bytes > 0 || hasUsages
	if dst = appendBool(dst, m.Clients.Postponed); m.Indexes == (Indexes{}) && len(m.Reindexing) == 0 && !hasReserve {
		return dst
	}
	dst = appendUvarints(dst, m.Indexes.Stamp, m.Indexes.Building, m.Indexes.Percent, uint64(len(m.Reindexing)))
	for _, shard := range m.Reindexing {
		dst = binary.AppendUvarint(dst, uint64(shard))
	}
	if hasReserve {
		dst = appendReserve(dst, m.DiskReserve)
	}
	if hasUsages {
		dst = appendUsages(dst, m.Usages)
	}
	if hasRefusals {
		dst = binary.AppendUvarint(dst, uint64(len(m.Refusals)))
		for _, refusal := range m.Refusals {
			dst = appendText(dst, refusal)
		}
	}
	if hasBudget {
		dst = binary.AppendUvarint(dst, uint64(m.HistoryBudget))
	}
	if hasEstimates {
		for _, c := range m.Measured.Copies {
			dst = appendUvarints(dst, uint64(c.Node), c.LogBytes, c.Seconds)
		}
	}
	if hasPressure {
		dst = binary.AppendUvarint(dst, uint64(m.Pressure))
	}
	if hasReliability {
		dst = appendReliability(dst, m.Latency.Reliability)
	}
	if hasStalls {
		for _, c := range m.Measured.Copies {
			dst = appendBool(dst, c.Stalled)
		}
	}
	if hasDisk {
		dst = appendDisk(dst, m.Measured.Disk)
	}
	return dst
}

// decodeGossip decodes what another node reports about itself. The sender leaves out empty trailing groups of fields,
// so each of those is read only if bytes remain, and otherwise stays zero.
func decodeGossip(d *decoder) Message {
	m := &Gossip{GossipVersion: d.uvarint(), Epoch: katakv.Epoch(d.uvarint())}
	m.Leading = decodeList(d, katakv.MaxShards+1, func() Leading {
		return Leading{Shard: katakv.ShardID(d.uvarint()), Term: katakv.Term(d.uvarint())}
	})
	m.Peer = d.text()
	m.Stopping = d.bool()
	m.Suspects = decodeList(d, katakv.MaxNodes, func() katakv.NodeID { return katakv.NodeID(d.uvarint()) })
	m.Measured, m.Version = d.measured(), d.text()
	m.DiskNearlyFull = d.bool()
	m.Lagging = decodeList(d, (katakv.MaxShards+1)*katakv.MaxReplicas, func() Lagging {
		return Lagging{Shard: katakv.ShardID(d.uvarint()), Node: katakv.NodeID(d.uvarint())}
	})
	m.ArchivedUntil, m.ArchiveProblem, m.SameMeasured = d.uvarint(), d.text(), d.bool()
	m.Locked = decodeList(d, katakv.MaxShards+1, func() Locked {
		return Locked{Shard: katakv.ShardID(d.uvarint()), Since: d.uvarint()}
	})
	m.Clients, m.CertificateExpiry, m.FullDatabases = d.clients(), d.uvarint(), d.uvarint()
	m.Latency, m.Busy = d.latency(), d.bool()
	m.Clients.Postponed = d.bool()
	if d.more() {
		m.Indexes = Indexes{Stamp: d.uvarint(), Building: d.uvarint(), Percent: d.uvarint()}
		m.Reindexing = decodeList(d, katakv.MaxShards, func() katakv.ShardID { return katakv.ShardID(d.uvarint()) })
	}
	if d.more() {
		m.DiskReserve = d.reserve()
	}
	if d.more() {
		m.Usages = d.usages()
	}
	if d.more() {
		m.Refusals = decodeList(d, MaxRefusals, d.text)
	}
	if d.more() {
		m.HistoryBudget = int64(min(d.uvarint(), math.MaxInt64))
	}
	if d.more() {
		for i := range m.Measured.Copies {
			c := &m.Measured.Copies[i]
			c.Node, c.LogBytes, c.Seconds = katakv.NodeID(d.uvarint()), d.uvarint(), d.uvarint()
		}
	}
	if d.more() {
		m.Pressure = engine.Pressure(min(d.uvarint(), uint64(engine.MaxPressure)))
	}
	if d.more() {
		m.Latency.Reliability = d.reliability()
	}
	if d.more() {
		for i := range m.Measured.Copies {
			m.Measured.Copies[i].Stalled = d.bool()
		}
	}
	if d.more() {
		m.Measured.Disk = d.disk()
	}
	return m
}

// appendTo encodes one chunk of a Raft snapshot stream:
//
//	kind stream shard from to sequence (uvarints) flags(1 B) [raft message] data
//
// where data is all that remains.
func (m *SnapshotChunk) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindSnapshotChunk))
	dst = appendUvarints(dst, m.Stream, uint64(m.Shard), uint64(m.From), uint64(m.To), uint64(m.Sequence))
	dst = appendBool(dst, m.Final)
	dst = appendBool(dst, m.Message != nil)
	if m.Message != nil {
		dst = appendRaft(dst, m.Message)
	}
	return append(dst, m.Data...)
}

// decodeSnapshotChunk decodes one chunk of a Raft snapshot stream. Only the first chunk has the Raft message. Data has
// no length prefix: it is the rest of the payload, whose memory it shares.
func decodeSnapshotChunk(d *decoder) Message {
	m := &SnapshotChunk{
		Stream:   d.uvarint(),
		Shard:    katakv.ShardID(d.uvarint()),
		From:     katakv.ReplicaID(d.uvarint()),
		To:       katakv.ReplicaID(d.uvarint()),
		Sequence: d.uint32(),
		Final:    d.bool(),
	}
	if d.bool() {
		m.Message = d.raft()
	}
	if len(d.Data) > 0 {
		m.Data, d.Data = d.Data, nil
	}
	return m
}

func (m *SnapshotAck) appendTo(dst []byte) []byte {
	dst = append(dst, byte(kindSnapshotAck))
	dst = appendUvarints(dst, m.Stream, uint64(m.Sequence))
	dst = appendBool(dst, m.Done)
	dst = appendBool(appendText(dst, m.Error), m.AnswersQuery)
	return appendUvarints(dst, uint64(m.Wanted))
}

func decodeSnapshotAck(d *decoder) Message {
	m := &SnapshotAck{Stream: d.uvarint(), Sequence: d.uint32(), Done: d.bool(), Error: d.text()}
	if d.more() {
		m.AnswersQuery, m.Wanted = d.bool(), d.uint32()
	}
	return m
}

func (m *SnapshotQuery) appendTo(dst []byte) []byte {
	return appendUvarints(append(dst, byte(kindSnapshotQuery)), m.Stream)
}

// A Probe is
//
//	kind boot sent (uvarints)
//
// and a ProbeAnswer
//
//	kind series boot sent grant gossip-version wall [held-step recent-step] (uvarints)
//
// with a grant series as boot and count. wall is in milliseconds, the other times in nanoseconds.
func (m *Probe) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindProbe)), uint64(m.Boot))
	return binary.AppendUvarint(dst, uint64(m.Sent))
}

func decodeProbe(d *decoder) Message {
	return &Probe{Boot: katakv.BootID(d.uvarint()), Sent: time.Duration(d.uvarint())}
}

func (m *ProbeAnswer) appendTo(dst []byte) []byte {
	dst = appendSeries(append(dst, byte(kindProbeAnswer)), m.Series)
	dst = appendUvarints(dst, uint64(m.Boot), uint64(m.Sent), uint64(m.Grant))
	return appendUvarints(dst, m.GossipVersion, uint64(m.Wall), uint64(m.ClockSteps.Held), uint64(m.ClockSteps.Recent))
}

// decodeProbeAnswer decodes the answer to a liveness probe, with its lease grant.
func decodeProbeAnswer(d *decoder) Message {
	return &ProbeAnswer{
		Series: d.series(), Boot: katakv.BootID(d.uvarint()), Sent: time.Duration(d.uvarint()),
		Grant:         time.Duration(d.uvarint()),
		GossipVersion: d.uvarint(), Wall: int64(d.uvarint()),
		ClockSteps: ClockSteps{Held: time.Duration(d.uvarint()), Recent: time.Duration(d.uvarint())},
	}
}

func appendSeries(dst []byte, s GrantSeries) []byte {
	return appendUvarints(dst, uint64(s.Boot), s.Count)
}

func (d *decoder) series() GrantSeries {
	return GrantSeries{Boot: katakv.BootID(d.uvarint()), Count: d.uvarint()}
}
