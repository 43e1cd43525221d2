package transport

import "github.com/katakv/katakv/internal/raft/wire"

// readPackets returns no counters: macOS does not tell retransmissions of lost packets from needless ones.
func readPackets(int) wire.Packets { return wire.Packets{} }
