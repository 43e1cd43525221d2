package wire

// Packets are TCP's counters for the connections of one class between this node and a peer. They restart with each
// connection, and are zero where the operating system does not report them.
type Packets struct {
	Sent, Received PacketCount
}

// PacketCount counts the data packets of one direction.
type PacketCount struct {
	Total, Lost uint32
}
