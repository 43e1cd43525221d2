package node

import (
	"net"
	"strconv"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/standby/link"
	"github.com/katakv/katakv/internal/placement"
)

// FollowAge returns how old the state of another cluster is that this one has by following it. follows is false if it
// follows none. The age is negative while keys are still being copied.
func (n *Node) FollowAge() (age time.Duration, follows bool) {
	f := n.Follows()
	if f == nil {
		return 0, false
	}
	return followAge(f), true
}

func followAge(f *link.Status) time.Duration {
	if f.Until.IsZero() {
		return -1
	}
	return max(clock.Wall().Sub(f.Until), 0)
}

// followInfo returns the fields with which a replica of Redis describes its master.
func followInfo(f *link.Status) []Field {
	other, err := placement.ParseFollowed(f.Follow)
	if err != nil {
		return nil // the map was checked
	}
	host, port, _ := net.SplitHostPort(other.Addrs[0])
	state := "up"
	if f.Problem != "" {
		state = "down"
	}
	seconds := int64(-1)
	if age := followAge(f); age >= 0 {
		seconds = int64(age / time.Second)
	}
	return []Field{
		{"role", "slave"},
		{"master_host", host},
		{"master_port", port},
		{"master_link_status", state},
		{"master_last_io_seconds_ago", strconv.FormatInt(seconds, 10)},
		{"master_sync_in_progress", strconv.Itoa(bit(f.Until.IsZero()))},
		{"slave_read_only", "1"},
	}
}
