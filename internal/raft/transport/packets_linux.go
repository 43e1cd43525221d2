package transport

import (
	"golang.org/x/sys/unix"

	"github.com/katakv/katakv/internal/raft/wire"
)

// readPackets returns the counters of a TCP socket. A sent packet counts as lost if it was retransmitted, unless the
// peer then reported a duplicate (DSACK): a process that waits for a CPU acknowledges late, and causes such needless
// retransmissions. A receiver sees a loss only as a later packet that arrives out of order.
func readPackets(fd int) wire.Packets {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return wire.Packets{}
	}
	needless := min(info.Dsack_dups, info.Total_retrans)
	return wire.Packets{
		Sent:     wire.PacketCount{Total: info.Data_segs_out, Lost: info.Total_retrans - needless},
		Received: wire.PacketCount{Total: info.Data_segs_in, Lost: info.Rcv_ooopack},
	}
}
